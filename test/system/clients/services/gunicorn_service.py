"""A WSGI application for `gunicorn --preload`. See ../services.test.ts."""

import os
import time
from collections.abc import Callable
from urllib.parse import parse_qsl

from critical_section import logged

import sundial

kv = sundial.Client()
# The workers inherit connections, a session and a lease, and must not use any of them.
kv.put("gunicorn/master", str(os.getpid()), lease=kv.lease(timeout=60), timeout=60)


def handle(path: str, query: dict[str, str]) -> str:
    if path == "/add":
        return str(kv.add(query["key"], 1))
    if path == "/locked":
        with kv.lock(query["name"], wait=5) as lock, logged(query["log"], lock.ticket):
            time.sleep(0.01)
    return ""


def app(environ: dict[str, str], start_response: Callable[[str, list[tuple[str, str]]], object]) -> list[bytes]:
    status = "200 OK"
    try:
        body = handle(environ["PATH_INFO"], dict(parse_qsl(environ["QUERY_STRING"])))
    except sundial.Error as error:
        status = "504 Gateway Timeout" if isinstance(error, sundial.UncertainError) else "503 Service Unavailable"
        body = str(error)
    start_response(status, [("Content-Type", "text/plain")])
    return [body.encode()]
