"""The two fixtures that aiormq's tests use and its source package lacks. They name the broker under test."""

import os
from types import SimpleNamespace

import pytest
from yarl import URL


@pytest.fixture
def amqp_direct_url():
    return URL(os.environ["AMQP_URL"])


@pytest.fixture
def rabbitmq_container(amqp_direct_url):
    # Every test builds the addresses for TLS, also one that does not use them.
    return SimpleNamespace(ports={"5671/tcp": amqp_direct_url.port})
