"""The ClientJob of harness/interfaces-plan.ts, and the data and checks that the Python programs share."""

import json
import random
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

SETTINGS_PREFIX = b"bench/"
COUNTER_KEY = b"bench/counter"
DATA_PREFIX = b"bench/keys/"
LOCK_NAME = b"locks/bench"
RANGE_KEYS = 1000
TXN_KEYS = 3
TIMEOUT_SECONDS = 60

type Pairs = list[tuple[bytes, bytes]]


@dataclass(frozen=True)
class Settings:
    counter: int
    keys: dict[str, str]


def key_at(number: int) -> bytes:
    return b"%s%08d" % (DATA_PREFIX, number)


def value_at(number: int, size: int) -> bytes:
    pattern = b"%08d-abcdefghijklmnopqrstuvwxyz-" % number
    return (pattern * (size // len(pattern) + 1))[:size]


def json_at(number: int, size: int) -> bytes:
    return (b'{"id":%d,"on":true,"tags":["a","b"],"name":"' % number).ljust(size - 2, b"x") + b'"}'


#: How a reader of etcd converts each value, by the decoding of its job.
CONVERSIONS: dict[str | None, Callable[[bytes], object]] = {None: bytes, "text": bytes.decode, "json": json.loads}


class ClientJob:
    def __init__(self, text: str) -> None:
        fields = json.loads(text)
        self.kind: str = fields["kind"]
        self.callers: int = fields["callers"]
        self.seconds: float = fields["measureMs"] / 1000
        self.decoding: str | None = fields.get("decoding")
        value_of = json_at if self.decoding else value_at
        self.pairs = [(key_at(number), value_of(number, fields["valueBytes"])) for number in range(fields["keys"])]
        self.changes_seen = [0] * fields["watchers"]
        self._values = {key: CONVERSIONS[self.decoding](value) for key, value in self.pairs}
        self._puts = 0

    def random_key(self) -> bytes:
        return random.choice(self.pairs)[0]

    def next_put(self) -> tuple[bytes, bytes]:
        self._puts += 1
        return self.pairs[self._puts % len(self.pairs)]

    def txn_pairs(self, caller: int) -> Pairs:
        return self.pairs[TXN_KEYS * caller : TXN_KEYS * (caller + 1)]

    def check(self, key: bytes, value: object) -> None:
        if value != self._values[key]:
            raise ValueError(f"{key!r} has a wrong value")

    def check_range(self, key: bytes, values: Sequence[object]) -> None:
        """Checks the values of the range that includes the key."""
        if len(values) != RANGE_KEYS:
            raise ValueError(f"a range has {len(values)} keys")
        self.check(key, values[int(key[-3:])])

    def check_settings(self, settings: Settings, counter: int) -> None:
        if settings.counter != counter:
            raise ValueError(f"the settings have the counter {settings.counter} instead of {counter}")
        key = self.random_key()
        self.check(key, settings.keys[key.removeprefix(DATA_PREFIX).decode()].encode())

    def has_lagging_watcher(self, began: float) -> bool:
        if time.perf_counter() > began + self.seconds + TIMEOUT_SECONDS:
            raise TimeoutError(f"the watchers have seen {self.changes_seen} changes after {self._puts} puts")
        return any(count != self._puts for count in self.changes_seen)


def report(operations: int, began: float) -> None:
    print(json.dumps({"operations": operations, "seconds": time.perf_counter() - began}), flush=True)
