"""tour_redis_py.py -- redis-py (the distribution's) against three nodes. Arguments: their ports."""
import os
import sys
import threading
import traceback

import redis


def strings(a, b, c):
    assert a.set("s", "one", ex=100, nx=True) is True
    assert b.set("s", "two", nx=True) is None
    assert c.get("s") == b"one"
    assert a.mset({"m1": 1, "m2": 2}) is True
    assert b.mget("m1", "none", "m2") == [b"1", None, b"2"]
    assert c.incr("n", 41) == 41
    assert a.incrbyfloat("n", 0.5) == 41.5
    assert 90 < b.ttl("s") <= 100
    assert c.getrange("s", 0, 1) == b"on"
    assert a.setbit("bits", 7, 1) == 0 and b.bitcount("bits") == 1
    value = bytes(range(256)) * 10000
    assert a.set("bytes", value) and c.get("bytes") == value


def hashes(a, b, c):
    assert a.hset("h", mapping={"name": "ann", "age": 30}) == 2
    assert b.hgetall("h") == {b"name": b"ann", b"age": b"30"}
    assert c.hincrby("h", "age", 2) == 32
    assert dict(b.hscan_iter("h")) == {b"name": b"ann", b"age": b"32"}


def newer_commands(a, b, c):
    """What came after Redis 7.0, which the distribution's library sends as words."""
    assert a.execute_command("HSETEX", "hx", "EX", 1000, "FIELDS", 1, "one", 1) == 1
    assert b.execute_command("HGETEX", "hx", "FIELDS", 2, "one", "none", "PERSIST") == [b"1", None]
    assert c.set("lock", "mine") is True
    assert a.execute_command("DELEX", "lock", "IFEQ", "theirs") == 0
    assert b.execute_command("DELEX", "lock", "IFEQ", "mine") == 1
    assert c.execute_command("MSETEX", 2, "x1", 1, "x2", 2, "EX", 1000) == 1
    assert a.execute_command("INCREX", "x1", "UBOUND", 2) == [2, 1]
    b.rpush("lx", "a", "b", "c")
    assert c.execute_command("LMOVEM", "lx", "ly", "LEFT", "RIGHT", "COUNT", 2, "BULK") == [b"a", b"b"]


def lists(a, b, c):
    assert a.rpush("l", "a", "b", "c") == 3
    assert b.lrange("l", 0, -1) == [b"a", b"b", b"c"]
    assert c.lmove("l", "l2", "LEFT", "RIGHT") == b"a"
    assert a.lrem("l", 1, "b") == 1 and b.llen("l") == 1


def sets(a, b, c):
    a.sadd("set1", "a", "b", "c")
    b.sadd("set2", "b", "c", "d")
    assert c.sinter("set1", "set2") == {b"b", b"c"}
    assert a.sdiffstore("set3", "set1", "set2") == 1 and b.smembers("set3") == {b"a"}


def zsets(a, b, c):
    assert a.zadd("z", {"one": 1, "two": 2, "three": 3.5}) == 3
    assert b.zrange("z", 0, -1, withscores=True) == [(b"one", 1.0), (b"two", 2.0), (b"three", 3.5)]
    assert c.zrevrangebyscore("z", "+inf", "(1", start=0, num=1) == [b"three"]
    assert a.zpopmin("z") == [(b"one", 1.0)]


def streams(a, b, c):
    entry = a.xadd("x", {"field": "value"})
    assert b.xrange("x") == [(entry, {b"field": b"value"})]
    assert c.xread({"x": 0}) == [[b"x", [(entry, {b"field": b"value"})]]]


def stream_groups(a, b, c):
    assert a.xgroup_create("xg", "g", "$", mkstream=True) is True
    entry = b.xadd("xg", {"k": "v"})
    assert c.xreadgroup("g", "me", {"xg": ">"}) == [[b"xg", [(entry, {b"k": b"v"})]]]
    assert a.xack("xg", "g", entry) == 1


def transactions(a, b, c):
    with a.pipeline(transaction=True) as p:
        assert p.set("t", 1).incr("t").get("t").execute() == [True, 2, b"2"]
    with a.pipeline() as p:
        p.watch("t")
        b.set("t", "changed")
        p.multi()
        p.set("t", "lost")
        try:
            p.execute()
            raise AssertionError("a changed key was not noticed")
        except redis.WatchError:
            pass
    assert c.get("t") == b"changed"
    with a.pipeline() as p:  # absent when watched, there when read, absent again at the end
        p.watch("came-and-went")
        b.set("came-and-went", 1)
        assert p.get("came-and-went") == b"1"
        c.delete("came-and-went")
        p.multi()
        p.set("came-and-went", "lost")
        try:
            p.execute()
            raise AssertionError("a key that came and went was not noticed")
        except redis.WatchError:
            pass
    assert b.exists("came-and-went") == 0

    def change(p):
        p.multi()
        p.set("t", "last")
    assert a.transaction(change, "t") == [True]


def many_add_at_once(a, b, c):
    """Optimistic locking from all nodes: no increment is lost."""
    def add(client):
        def change(p):
            value = int(p.get("sum") or 0)
            p.multi()
            p.set("sum", value + 1)
        for _ in range(30):
            client.transaction(change, "sum")
    threads = [threading.Thread(target=add, args=(client,)) for client in (a, b, c)]
    for t in threads:
        t.start()
    for t in threads:
        t.join(60)
    assert a.get("sum") == b"90", a.get("sum")


def pipelines(a, b, c):
    p = a.pipeline(transaction=False)
    for i in range(1000):
        p.set("p:%d" % i, i)
        p.get("p:%d" % i)
    replies = p.execute()
    assert replies[0::2] == [True] * 1000 and replies[1::2] == [b"%d" % i for i in range(1000)]
    assert len(set(b.scan_iter("p:*", count=100))) == 1000


def errors(a, b, c):
    a.lpush("list", "x")
    for words, text in ((("GET", "list"), "WRONGTYPE"), (("NOSUCHCOMMAND",), "unknown command"),
                        (("GET",), "wrong number of arguments")):
        try:
            b.execute_command(*words)
            raise AssertionError("%r was taken" % (words,))
        except redis.ResponseError as e:
            assert text in str(e) or text == "WRONGTYPE" and "wrong kind" in str(e), e


def looking_around(a, b, c):
    assert a.ping() is True and b.info("server")["redis_version"].startswith("8.8.")
    assert a.config_get("maxmemory") == {"maxmemory": "0"}
    assert a.client_setname("tour") and a.client_getname() in ("tour", b"tour")
    assert any(line["name"] == "tour" for line in a.client_list())
    assert a.dbsize() == b.dbsize() == c.dbsize()
    assert a.command_count() > 200 and "get" in {k.lower() for k in a.command()}
    for client in (a, b, c):  # also where the leader is not
        assert client.set("waited", 1) and client.wait(2, 10000) == 2
        assert client.wait(3, 50) == 2


def blocking(a, b, c):
    got = []
    waiting = threading.Thread(target=lambda: got.append(b.blpop("queue", 20)))
    b.execute_command("BLPOP", "nothing-here", "0.01")  # is it there?
    waiting.start()
    a.rpush("queue", "job")
    waiting.join(30)
    assert got == [(b"queue", b"job")], got


def scripts(a, b, c):
    add = a.register_script("return redis.call('INCRBY', KEYS[1], ARGV[1])")
    assert add(keys=["scripted"], args=[5]) == 5 and add(keys=["scripted"], args=[5], client=b) == 10
    assert c.get("scripted") == b"10"


def pub_sub(a, b, c):
    b.execute_command("PUBSUB", "CHANNELS")  # is it there?
    listener = b.pubsub()
    listener.subscribe("news")
    assert listener.get_message(timeout=10)["type"] == "subscribe"
    a.publish("news", "hello")
    assert listener.get_message(timeout=10)["data"] == b"hello"
    listener.close()


PARTS = [strings, hashes, newer_commands, lists, sets, zsets, streams, stream_groups, transactions,
         many_add_at_once, pipelines, errors, looking_around, blocking, scripts, pub_sub]


def main():
    tls = os.environ.get("AVOW_TLS")
    secure = {"ssl": True, "ssl_ca_certs": tls + "/ca.crt", "ssl_certfile": tls + "/client.crt",
              "ssl_keyfile": tls + "/client.key"} if tls else {}
    clients = [redis.Redis(port=int(port), socket_timeout=30, **secure) for port in sys.argv[1:]]
    failed = 0
    for part in PARTS:
        name = part.__name__.replace("_", "-")
        try:
            part(*clients)
            print("ok", name)
        except Exception:
            failed += 1
            print("FAIL %s: %s" % (name, traceback.format_exc()))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
