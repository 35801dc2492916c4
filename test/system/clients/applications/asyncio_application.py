"""The programs of application.ts, with the asyncio client."""

import asyncio
import contextlib
import os
import signal

import sundial

ROLE, NAME, INSTANCE = (os.environ[name] for name in ("ROLE", "NAME", "INSTANCE"))

kv = sundial.aio.Client(
    timeout=2,
    on_outage=lambda error: say("outage" if error else "recovered"),
)


def say(line: str) -> None:
    print(f"{line}\n", end="", flush=True)


stopping = asyncio.Event()


async def config() -> None:
    cache = await kv.namespace("app/config/", sundial.codec.TEXT).cache(wait_for_cluster=True)
    with contextlib.suppress(sundial.ClosedError):
        async for _ in cache.changes():
            phase = cache.get("phase")
            say(f"config {phase and phase.value}")


async def register() -> None:
    await kv.register(f"app/services/{NAME}/{INSTANCE}", "up", ttl=3, wait_for_cluster=True)


async def cron() -> None:
    async def work(lock: sundial.aio.Lock) -> None:
        while lock.held:
            await kv.put(f"app/cron/{NAME}", INSTANCE)
            await lock.wait_lost(0.5)

    await kv.lead(f"app/locks/{NAME}", work, ttl=3)


async def counter() -> None:
    while not stopping.is_set():
        try:
            await kv.add(f"app/counters/{NAME}", 1)
            say("added")
        except sundial.Error as error:
            say(error.code)
        await asyncio.sleep(0.5)


async def stop() -> None:
    await stopping.wait()
    await kv.shutdown()


async def main() -> None:
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopping.set)
    await asyncio.gather({"config": config, "register": register, "cron": cron, "counter": counter}[ROLE](), stop())


asyncio.run(main())
