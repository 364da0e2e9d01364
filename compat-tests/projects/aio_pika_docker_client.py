"""Replaces tests/docker_client.py of aio-pika: the container that its fixtures ask for is the broker under test."""

import os


class ContainerInfo:
    id = "broker-under-test"
    host = os.environ["RABBITMQ_HOST"]
    ports = {"5672/tcp": int(os.environ["RABBITMQ_5672_TCP"])}


class DockerClient:
    """Starts and stops nothing."""

    def __init__(self, _host=None): ...

    def run(self, *_args, **_options):
        return ContainerInfo()

    def kill(self, _id): ...

    def remove(self, _id): ...


class DockerHostInfo: ...


class DockerNotAvailableError(Exception): ...


def check_docker_available(): ...
