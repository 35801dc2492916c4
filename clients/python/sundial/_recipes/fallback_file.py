"""The file in which live settings keep their last valid state (rules 21.9 and 21.10)."""

import asyncio
import base64
import json
import logging
import os
import stat
import sys
import tempfile
import threading
from collections.abc import Callable, Sequence
from concurrent import futures
from pathlib import Path

from .._background import hidden_loop

#: The whole keys under the prefixes of a document, in key order, with their values.
type State = dict[bytes, bytes]

_MARKER = b'{"sundialSettings":'
_VERSION = 1

_logger = logging.getLogger("sundial")


class _UnusableError(Exception):
    pass


class FallbackFile:
    def __init__(self, path: str | os.PathLike[str], prefixes: Sequence[bytes]) -> None:
        if not os.fspath(path):
            raise ValueError("fallback_file is empty; give a path, or leave it out")
        # The program may change its directory later.
        self._path = Path(path).absolute()
        self._prefixes = list(prefixes)

    async def read(self) -> State | None:
        """Returns None if there is no usable state. Raises ValueError if the path has a file of another kind."""
        try:
            return await _in_thread(self._read)
        except FileNotFoundError:
            return None
        except (OSError, _UnusableError) as error:
            self.warn(f"is not used: {error}")
            return None

    async def save(self, state: State) -> None:
        """Replaces the file. A failure is logged."""
        try:
            await _in_thread(lambda: self._write(state))
        except OSError as error:
            self.warn(f"could not be written: {error}")

    def warn(self, problem: str) -> None:
        _logger.warning("the fallback file %s %s", self._path, problem)

    def _read(self) -> State | None:
        # Opening a named pipe would wait for a writer.
        if not stat.S_ISREG(self._path.stat().st_mode):
            raise self._foreign_file_error()
        with self._path.open("rb") as file:
            status = os.fstat(file.fileno())
            content = file.read()
        if not content:
            return None
        if not content.startswith(_MARKER):
            raise self._foreign_file_error()
        _require_private(status)
        return self._parse(content)

    def _foreign_file_error(self) -> ValueError:
        return ValueError(
            f"fallback_file {self._path} exists, and is not a copy of settings; "
            "name a new file, which the client will write"
        )

    def _parse(self, content: bytes) -> State:
        try:
            layers = [json.loads(line) for line in content.splitlines()]
            if any(layer["sundialSettings"] != _VERSION for layer in layers):
                raise _UnusableError("it has the format of another release")
            if [_decoded(layer["prefix"]) for layer in layers] != self._prefixes:
                raise _UnusableError("it has the settings of another prefix")
            pairs = (
                (prefix + _decoded(key), _decoded(value))
                for prefix, layer in zip(self._prefixes, layers, strict=True)
                for key, value in layer["pairs"]
            )
            return dict(sorted(pairs))
        except ValueError, TypeError, KeyError:
            raise _UnusableError("it is damaged") from None

    def _write(self, state: State) -> None:
        self._path.parent.mkdir(0o700, parents=True, exist_ok=True, parent_mode=0o700)
        descriptor, unfinished = tempfile.mkstemp(".tmp", f"{self._path.name}.", self._path.parent)
        try:
            with open(descriptor, "wb") as file:
                file.writelines(_line(prefix, state) for prefix in self._prefixes)
                file.flush()
                os.fsync(descriptor)
            os.replace(unfinished, self._path)
        except OSError:
            os.unlink(unfinished)
            raise


def part_under(prefix: bytes, state: State) -> State:
    return {key: value for key, value in state.items() if key.startswith(prefix)}


def _line(prefix: bytes, state: State) -> bytes:
    pairs = [(_encoded(key.removeprefix(prefix)), _encoded(value)) for key, value in part_under(prefix, state).items()]
    layer = {"sundialSettings": _VERSION, "prefix": _encoded(prefix), "pairs": pairs}
    return json.dumps(layer, separators=(",", ":")).encode() + b"\n"


def _encoded(data: bytes) -> str:
    return base64.b64encode(data).decode()


def _decoded(text: str) -> bytes:
    return base64.b64decode(text, validate=True)


def _require_private(status: os.stat_result) -> None:
    """A group may write the file, because Kubernetes grants that on a volume with `fsGroup`."""
    if sys.platform == "win32":
        return
    if status.st_uid not in (os.geteuid(), 0):
        raise _UnusableError(f"it belongs to another user ({status.st_uid})")
    if status.st_mode & stat.S_IWOTH:
        raise _UnusableError("every user can write it")


async def _in_thread[T](work: Callable[[], T]) -> T:
    """Keeps a slow disk from delaying renewals. A thread pool may be full, and stops when the main thread ends."""
    result: futures.Future[T] = futures.Future()
    result.set_running_or_notify_cancel()

    def run() -> None:
        try:
            result.set_result(work())
        except Exception as error:
            result.set_exception(error)

    try:
        with hidden_loop():
            threading.Thread(target=run, name="sundial fallback file", daemon=False).start()
    except RuntimeError:
        # The process has reached its limit of threads.
        run()
    return await asyncio.wrap_future(result)
