"""Reads of single keys."""

import asyncio

from .._errors import RefusedError, refusal
from ..gen import kv
from . import procedures
from .delivery import call
from .engine import Operation
from .lists import consistency

#: The revision of a store that was never written. It cannot be requested, because 0 means the latest revision.
EMPTY_STORE = 0
#: After these error codes, reads at one revision have to start again.
UNREADABLE_REVISION = ("COMPACTED", "FUTURE_REVISION")
_CONCURRENT_READS_MAX = 256


async def get(
    operation: Operation, key: bytes, revision: int = 0, serializable: bool = False
) -> tuple[kv.KvPair | None, int]:
    """Returns the pair, and the revision of the store at which it was read."""
    response = await call(operation, procedures.GET, kv.KvGetArgs(key, revision, consistency(serializable)))
    result = response.result
    if result.pair is None and result.status != kv.KvStatus.KV_NOT_FOUND:
        raise refusal(result)
    return result.pair, revision or response.header.revision


async def get_many(
    operation: Operation, keys: list[bytes], revision: int, serializable: bool
) -> list[kv.KvPair | None]:
    """Reads the first key, and then all other keys at the revision of that response (rule 12.4)."""
    if not keys:
        return []
    while True:
        first, read_at = await get(operation, keys[0], revision, serializable)
        if read_at == EMPTY_STORE:
            return [None] * len(keys)
        try:
            return [first, *await _get_concurrently(operation, keys[1:], read_at, serializable)]
        except RefusedError as error:
            if revision or error.code not in UNREADABLE_REVISION:
                raise


async def _get_concurrently(
    operation: Operation, keys: list[bytes], revision: int, serializable: bool
) -> list[kv.KvPair | None]:
    async def get_one(key: bytes) -> kv.KvPair | None:
        with Operation(operation.engine, "call", operation.time_left) as own:
            pair, _ = await get(own, key, revision, serializable)
            return pair

    pairs: list[kv.KvPair | None] = []
    for start in range(0, len(keys), _CONCURRENT_READS_MAX):
        pairs += await asyncio.gather(*map(get_one, keys[start : start + _CONCURRENT_READS_MAX]))
    return pairs
