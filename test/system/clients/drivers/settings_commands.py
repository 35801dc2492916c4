"""The driver's commands for live settings; see ../scenarios/settings.ts."""

import asyncio
import contextlib
import sys
from dataclasses import dataclass, field

from either_client import IS_BLOCKING, Dynamic, call

import sundial


@dataclass
class Database:
    host: str
    port: int
    password: str = ""


@dataclass
class Settings:
    db: Database
    debug: bool = False
    id: int = 0
    ratio: float = 0
    tags: list[str] = field(default_factory=list)


def address(value: Settings) -> str:
    return f"{value.db.host}:{value.db.port}"


class SettingsCommands:
    def __init__(self) -> None:
        self.errors = 0
        self.followed: list[str] = []
        self.loop: Dynamic = None

    async def run(self, kv: Dynamic, words: list[str], *, wait_for_cluster: bool) -> object:
        match words:
            case ["settings", prefix, *rest]:
                return await self.open(kv, prefix, *rest, wait_for_cluster=wait_for_cluster)
            case ["settings-value"]:
                return address(self.settings.value)
            case ["setting", "password"]:
                return self.settings.value.db.password
            case ["setting", "ratio"]:
                return f"{self.settings.value.ratio:.1f}"
            case ["setting", "tags"]:
                return ",".join(self.settings.value.tags)
            case ["setting", name]:
                return getattr(self.settings.value, name)
            case ["settings-current"]:
                return self.settings.is_current
            case ["settings-next"]:
                self.loop = self.loop or (iter if IS_BLOCKING else aiter)(self.settings)
                value = await (asyncio.to_thread(next, self.loop, None) if IS_BLOCKING else anext(self.loop, None))
                return value and address(value)
            case ["settings-follow"]:
                await self.follow()
            case ["settings-followed"]:
                return " ".join(self.followed)
            case ["settings-invalid"]:
                return self.errors
            case ["settings-close"]:
                await call(self.settings.close)
            case _:
                raise ValueError(words)
        return None

    async def open(
        self, kv: Dynamic, prefix: str, file: str = "-", max_bytes: str = "", *, wait_for_cluster: bool
    ) -> str | None:
        try:
            self.settings = await call(
                kv.config,
                prefix.split(",") if "," in prefix else prefix.removeprefix("-"),
                Settings,
                fallback_file=None if file == "-" else file,
                on_error=self.record_error,
                wait_for_cluster=wait_for_cluster,
                **({"max_bytes": int(max_bytes)} if max_bytes else {}),
            )
        except sundial.Error:
            raise
        except ValueError:
            return "error INVALID"
        self.loop = None
        self.followed = []
        return None

    def record_error(self, error: sundial.Error) -> None:
        print(error, file=sys.stderr, flush=True)
        self.errors += 1

    async def follow(self) -> None:
        def follow_in_thread(cancel: sundial.Cancellation) -> None:
            for value in self.settings.values(cancel=cancel):
                self.followed.append(address(value))

        if IS_BLOCKING:
            await call(follow_in_thread)
            return
        # A cancelled task always ends with this exception, as in the command "lead".
        with contextlib.suppress(asyncio.CancelledError):
            async for value in self.settings:
                self.followed.append(address(value))
