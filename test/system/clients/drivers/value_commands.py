"""The driver's commands for text and for typed records."""

import json
import re

from either_client import IS_BLOCKING, Dynamic, call

import sundial
from sundial import Span, codec


def guest_of(stored: Dynamic) -> dict[str, object]:
    """Fills in `visits`, omits empty fields and strips unknown fields."""
    optional = {"name": stored.get("name"), "tags": [{"id": tag["id"]} for tag in stored.get("tags", [])]}
    return {"visits": stored.get("visits", 0)} | {name: value for name, value in optional.items() if value}


def guest_codec(options: list[str]) -> codec.Codec[dict[str, object]]:
    if "own-codec" in options or "own-dropping-codec" in options:
        return codec.Codec(
            lambda guest: json.dumps(guest).encode(),
            lambda data: guest_of(json.loads(data)),
            drop_unknown="own-dropping-codec" in options,
        )
    return codec.json(guest_of, drop_unknown="drop-unknown" in options)


async def put_invalid_text(kv: Dynamic, key: str) -> object:
    try:
        return await call(kv.namespace("", codec.TEXT).put, key, "\ud83d")
    except UnicodeEncodeError:
        return "rejected"


async def get_text(kv: Dynamic, key: str) -> object:
    return (await call(kv.namespace("", codec.TEXT).get, key)).value


async def visit(kv: Dynamic, key: str, options: list[str]) -> str | None:
    """Counts a visit in a guest's record, and removes its name. Returns the fields if the update would drop any."""
    guests = kv.namespace("", guest_codec(options))

    def count(tx: Dynamic, guest: Dynamic) -> None:
        if "move" in options:
            tx.put(f"{key}-moved", guest)
        guest.pop("name", None)
        guest["visits"] += 1
        if "append" in options:
            guest["tags"].append({"id": 9})
        if "shift" in options:
            del guest["tags"][0]
        if {"move", "consume", "delete-put"}.intersection(options):
            tx.delete(key)
        if "move" not in options:
            tx.put(f"{key}-total" if "consume" in options else key, guest)

    def blocking_work(tx: Dynamic) -> None:
        count(tx, (tx.scan(Span.key(key))[0] if "range" in options else tx.get(key)).value)

    async def work(tx: Dynamic) -> None:
        count(tx, ((await tx.scan(Span.key(key)))[0] if "range" in options else await tx.get(key)).value)

    try:
        await call(guests.update, blocking_work if IS_BLOCKING else work)
    except sundial.DecodeError as error:
        if fields := re.search("drop the fields (.*);", str(error)):
            return f"drops {fields[1]}"
        raise
    return None
