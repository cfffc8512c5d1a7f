"""RQ 2 loses an order if the connection breaks while a worker is fetching it. usage: pytest test_orders.py"""
import pytest
from redis import Redis
from rq import Queue, SimpleWorker


class SafeQueue(Queue):
    """Requeues jobs that were fetched but never started before fetching more. Safe only with a single worker."""

    @classmethod
    def lmove(cls, connection, queue_key, timeout=None):
        while connection.lmove(f"{queue_key}:intermediate", queue_key, "LEFT", "RIGHT"):
            pass
        return super().lmove(connection, queue_key, timeout)


@pytest.mark.parametrize("queue_class", [pytest.param(Queue, marks=pytest.mark.xfail(strict=True)), SafeQueue])
def test_no_order_is_lost(redis_server, queue_class):
    connection = Redis(port=redis_server.port, retry=None)  # leave retries to RQ, which calls `lmove`
    queue = queue_class("orders", connection=connection)
    order = queue.enqueue(print, "tea")
    with redis_server.lose_reply("LMOVE"):
        SimpleWorker([queue], connection=connection, queue_class=queue_class).work(burst=True)
    assert order.is_finished
