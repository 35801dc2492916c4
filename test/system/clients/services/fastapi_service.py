"""A FastAPI application under uvicorn. It cancels a handler that takes too long. See ../services.test.ts."""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import uvicorn
from critical_section import logged
from fastapi import FastAPI, Request, Response

import sundial

kv = sundial.aio.Client()


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[None]:
    yield
    await kv.shutdown()


app = FastAPI(lifespan=lifespan)


@app.exception_handler(sundial.Error)
@app.exception_handler(asyncio.TimeoutError)
async def report(_: Request, error: Exception) -> Response:
    return Response(str(error), 504 if isinstance(error, sundial.UncertainError) else 503)


@app.get("/ready")
async def ready() -> None:
    pass


@app.post("/add")
async def add(key: str) -> int:
    return await kv.add(key, 1)


@app.post("/locked")
async def locked(name: str, log: str) -> None:
    async def work() -> None:
        async with kv.lock(name) as lock:
            with logged(log, lock.ticket):
                await asyncio.sleep(0.01)

    await asyncio.wait_for(work(), 2)


uvicorn.run(app, host="127.0.0.1", port=int(os.environ["PORT"]), log_level="warning")
