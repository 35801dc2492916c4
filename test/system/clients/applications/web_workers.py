"""A WSGI module that creates a cache and a registration when it is imported. Each response has the worker's pid."""

import os
from collections.abc import Callable

import sundial

kv = sundial.Client()
config = kv.namespace("app/config/", sundial.codec.TEXT).cache()
kv.register(f"app/web/{os.environ['PORT']}", "up", ttl=4, shared=True)


def app(_: object, start_response: Callable[[str, list[tuple[str, str]]], object]) -> list[bytes]:
    phase = config.get("phase")
    start_response("200 OK", [])
    return [f"{os.getpid()} {phase and phase.value}".encode()]
