"""The ClientJob of harness/interfaces-plan.ts, and the data and checks that the Python programs share."""

import json
import random
import time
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


class ClientJob:
    def __init__(self, text: str) -> None:
        fields = json.loads(text)
        self.kind: str = fields["kind"]
        self.callers: int = fields["callers"]
        self.seconds: float = fields["measureMs"] / 1000
        self.pairs = [(key_at(number), value_at(number, fields["valueBytes"])) for number in range(fields["keys"])]
        self.changes_seen = [0] * fields["watchers"]
        self._values = dict(self.pairs)
        self._puts = 0

    def random_key(self) -> bytes:
        return random.choice(self.pairs)[0]

    def next_put(self) -> tuple[bytes, bytes]:
        self._puts += 1
        return self.pairs[self._puts % len(self.pairs)]

    def txn_pairs(self, caller: int) -> Pairs:
        return self.pairs[TXN_KEYS * caller : TXN_KEYS * (caller + 1)]

    def check(self, key: bytes, value: bytes | None) -> None:
        if value != self._values[key]:
            raise ValueError(f"{key!r} has a wrong value")

    def check_range(self, key: bytes, values: list[bytes]) -> None:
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
