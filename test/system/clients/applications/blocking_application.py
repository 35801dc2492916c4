"""The programs of application.ts, with the blocking client."""

import contextlib
import os
import signal
import threading

import sundial

ROLE, NAME, INSTANCE = (os.environ[name] for name in ("ROLE", "NAME", "INSTANCE"))

kv = sundial.Client(
    timeout=2,
    on_outage=lambda error: say("outage" if error else "recovered"),
)


def say(line: str) -> None:
    print(f"{line}\n", end="", flush=True)


stopping = threading.Event()


def config() -> None:
    cache = kv.namespace("app/config/", sundial.codec.TEXT).cache(wait_for_cluster=True)
    with contextlib.suppress(sundial.ClosedError):
        for _ in cache.changes():
            phase = cache.get("phase")
            say(f"config {phase and phase.value}")


def register() -> None:
    kv.register(f"app/services/{NAME}/{INSTANCE}", "up", ttl=3, wait_for_cluster=True)
    stopping.wait()


def cron() -> None:
    def work(lock: sundial.Lock) -> None:
        while lock.held:
            kv.put(f"app/cron/{NAME}", INSTANCE)
            lock.wait_lost(0.5)

    kv.lead(f"app/locks/{NAME}", work, ttl=3)


def counter() -> None:
    while not stopping.is_set():
        try:
            kv.add(f"app/counters/{NAME}", 1)
            say("added")
        except sundial.Error as error:
            say(error.code)
        stopping.wait(0.5)


def stop(*_: object) -> None:
    kv.shutdown()
    stopping.set()


signal.signal(signal.SIGTERM, stop)
{"config": config, "register": register, "cron": cron, "counter": counter}[ROLE]()
