from __future__ import annotations

from collections.abc import Iterator

from ._errors import refusal
from ._keys import Span, bounds
from ._servers import Servers
from .gen import kv


def consistency(serializable: bool) -> kv.KvConsistency:
    return kv.KvConsistency.KV_SERIALIZABLE if serializable else kv.KvConsistency.KV_LINEARIZABLE


def pages(
    servers: Servers,
    span: Span,
    what: kv.KvListWhat = kv.KvListWhat.KV_LIST_PAIRS,
    *,
    separator: int = 0,
    reverse: bool = False,
    limit: int | None = None,
    revision: int = 0,
    serializable: bool = False,
    timeout: float | None = None,
    outlasts: bool = False,
) -> Iterator[kv.KvListOk]:
    """The answers to KV_LIST, all of one revision."""
    whole = kv.KvSpan(*bounds(span))
    args = kv.KvListArgs(whole, what, reverse, separator, 0, revision, consistency(serializable), b"")

    def ask() -> kv.KvListResult:
        return servers.call(kv.KvV1Client.list_, args, timeout).result

    while limit != 0:
        args.limit = min(limit or 0, kv.KV_RANGE_MAX)
        result = servers.outlast(ask) if outlasts else ask()
        if (page := result.ok) is None:
            raise refusal(result)
        args.from_, args.revision = page.next, page.revision
        limit = limit and limit - page.count
        yield page
        if not args.from_:
            return
