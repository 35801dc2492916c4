"""Notices when asyncio code starts a thread or waits for a child process.

After a cancellation, asyncio keeps no link from a task to the thread that it was awaiting, so the link must be recorded
at the start. `sys.monitoring` does that for five functions of asyncio, without changing them or slowing other code.
"""

import asyncio
import logging
import sys
import threading
from asyncio.subprocess import Process
from collections.abc import Callable
from concurrent import futures
from types import CodeType
from typing import Any

# Python reserves no purpose for the first two ids.
_TOOL_IDS = (4, 3, 5, 2, 1, 0)

_first_call = threading.Lock()
_logger = logging.getLogger("sundial")


def observe(
    on_thread: Callable[[futures.Future[Any], asyncio.Future[Any]], None], on_child: Callable[[Process], None]
) -> None:
    """Registers the listeners, which run in the context of the observed code. Only the first call has an effect.

    `on_thread` receives the future of a call in an executor, and the future with which asyncio code awaits it.
    `on_child` receives a process that the current task waits for, or has started with a pipe for its output.
    """
    if not _first_call.acquire(blocking=False):
        return
    monitoring = sys.monitoring
    tool = next((tool for tool in _TOOL_IDS if monitoring.get_tool(tool) is None), None)
    if tool is None:
        _logger.warning("sys.monitoring has no free tool id, so a cancelled block cannot wait for its threads")
        return

    def on_start(_code: CodeType, _offset: int) -> None:
        on_child(sys._getframe(1).f_locals["self"])

    def on_return(_code: CodeType, _offset: int, result: object) -> None:
        if isinstance(result, Process):
            if result.stdout is not None or result.stderr is not None:
                on_child(result)
        elif isinstance(result, asyncio.Future):
            call = sys._getframe(1).f_locals["future"]
            if isinstance(call, futures.Future):
                on_thread(call, result)

    monitoring.use_tool_id(tool, "sundial")
    monitoring.register_callback(tool, monitoring.events.PY_START, on_start)
    monitoring.register_callback(tool, monitoring.events.PY_RETURN, on_return)
    for method in (Process.wait, Process.communicate):
        monitoring.set_local_events(tool, method.__code__, monitoring.events.PY_START)
    # `to_thread` and `run_in_executor` call `wrap_future`.
    for function in (asyncio.wrap_future, asyncio.create_subprocess_exec, asyncio.create_subprocess_shell):
        monitoring.set_local_events(tool, function.__code__, monitoring.events.PY_RETURN)
