"""Terminates a child process with its descendants. A shell does not pass SIGTERM on to the command that it runs."""

import contextlib
import os
import signal
from asyncio.subprocess import Process
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True, slots=True)
class _Entry:
    pid: int
    parent: int
    #: With the pid, this identifies a process.
    start_time: int


class ProcessTree:
    """A child process, and the descendants that it has now. Only a system with Linux's /proc shows those."""

    def __init__(self, child: Process) -> None:
        self.child = child
        self._descendants = _descendants_of(child.pid)

    def terminate(self) -> None:
        with contextlib.suppress(ProcessLookupError, PermissionError):
            self.child.terminate()
        for descendant in self._descendants:
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.kill(descendant.pid, signal.SIGTERM)

    @property
    def is_running(self) -> bool:
        return self.child.returncode is None or any(_is_running(entry) for entry in self._descendants)


def _descendants_of(pid: int) -> list[_Entry]:
    children: dict[int, list[_Entry]] = {}
    for directory in Path("/proc").glob("[0-9]*"):
        if (entry := _read_entry(int(directory.name))) is not None:
            children.setdefault(entry.parent, []).append(entry)
    descendants: list[_Entry] = []
    unvisited = children.pop(pid, [])
    while unvisited:
        entry = unvisited.pop()
        descendants.append(entry)
        unvisited += children.pop(entry.pid, [])
    return descendants


def _is_running(entry: _Entry) -> bool:
    current = _read_entry(entry.pid)
    return current is not None and current.start_time == entry.start_time


def _read_entry(pid: int) -> _Entry | None:
    """Returns None if the process has ended. proc_pid_stat(5) describes the fields."""
    try:
        line = Path(f"/proc/{pid}/stat").read_bytes()
    except OSError:
        return None
    fields = line.rpartition(b")")[2].split()
    return None if fields[0] == b"Z" else _Entry(pid, parent=int(fields[1]), start_time=int(fields[19]))
