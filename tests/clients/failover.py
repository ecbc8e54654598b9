"""failover.py redis-py MODE PORT... -- counts until SIGTERM, while tests/clients/run kills leaders."""
from __future__ import annotations

import itertools
import signal
import sys
import threading
import time

import redis
from redis.cluster import RedisCluster
from redis.sentinel import Sentinel

MODE, NODES = sys.argv[2], [("127.0.0.1", int(port)) for port in sys.argv[3:]]
TIMEOUT_S = 10
first_nodes = itertools.cycle(NODES)


def connect() -> redis.Redis | RedisCluster:
    if MODE == "cluster":
        return RedisCluster(*next(first_nodes), socket_timeout=TIMEOUT_S)
    if MODE == "sentinel":
        sentinel = Sentinel(NODES, socket_timeout=TIMEOUT_S)
        assert sentinel.discover_slaves("mymaster")
        return sentinel.master_for("mymaster", socket_timeout=TIMEOUT_S)
    return redis.Redis(*NODES[0], socket_timeout=TIMEOUT_S)


def main() -> None:
    stopped = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopped.set())
    client = connect()
    sure = unsure = 0
    while not stopped.is_set():
        try:
            client = client or connect()
            client.incr("counter")
            sure += 1
        except redis.ResponseError:  # a Redis that restarts answers LOADING, which is none
            raise
        except (redis.RedisError, redis.exceptions.RedisClusterException):
            unsure += 1
            time.sleep(0.02)
            if MODE == "cluster":  # redis-py 4.3 cannot look for the nodes again once one was away: it copies a lock
                client = None
    print(sure, unsure)


if __name__ == "__main__":
    main()
