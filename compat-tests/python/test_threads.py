"""pika's Connection, which replaces BlockingConnection and may be shared by threads."""

import queue
from concurrent.futures import ThreadPoolExecutor

import pika
from conftest import PATIENCE
from pika.adapters.thread_safe_connection import Connection


def test_threads_share_a_channel(url):
    threads, each = 4, 200
    confirms, bodies = queue.Queue(), queue.Queue()

    def on_message(channel, method, _, body):
        channel.basic_ack(method.delivery_tag)
        bodies.put(body.decode().split())

    with Connection(pika.URLParameters(url)) as connection:
        channel = connection.channel()
        name = channel.queue_declare(queue="", exclusive=True).method.queue
        channel.confirm_delivery(lambda frame: confirms.put(frame.method))
        channel.basic_qos(prefetch_count=10)
        channel.basic_consume(name, on_message)

        def publish(thread):
            for number in range(each):
                channel.basic_publish(exchange="", routing_key=name, body=f"{thread} {number}")

        with ThreadPoolExecutor(threads) as pool:
            list(pool.map(publish, range(threads)))
        got = [bodies.get(timeout=PATIENCE) for _ in range(threads * each)]
        for thread in range(threads):
            assert [int(number) for sender, number in got if int(sender) == thread] == list(range(each))
        due = set(range(1, threads * each + 1))
        while due:
            confirm = confirms.get(timeout=PATIENCE)
            assert isinstance(confirm, pika.spec.Basic.Ack)
            due -= set(range(confirm.delivery_tag + 1)) if confirm.multiple else {confirm.delivery_tag}
