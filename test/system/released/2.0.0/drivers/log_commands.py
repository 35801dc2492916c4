"""The driver's commands for logs, stamps and times; see log-commands.ts."""

from datetime import UTC, datetime, timedelta, timezone

from either_client import Dynamic, all_of, call

from sundial import Span

#: The driver passes times in a zone other than UTC, to check that the client converts them.
EPOCH = datetime(1970, 1, 1, tzinfo=UTC).astimezone(timezone(timedelta(hours=5, minutes=30)))
MILLISECOND = timedelta(milliseconds=1)


def time_of(text: str) -> datetime:
    return EPOCH + int(text) * MILLISECOND


def stamp_text(stamp: Dynamic) -> str:
    time = "?" if stamp.time is None else (stamp.time - EPOCH) // MILLISECOND
    author = "?" if stamp.author is None else stamp.author
    return f"{time},{'expiry' if stamp.is_expiry else author}"


def change_text(change: Dynamic, has_values: bool) -> str:
    text = f"{change.kind}:{change.key.decode()}"
    if not has_values:
        return text
    return f"{text}:{change.previous.value.decode() if change.previous else '-'}>{(change.value or b'').decode()}"


def log_options(words: list[str]) -> dict[str, Dynamic]:
    options: dict[str, Dynamic] = {}
    for word in words:
        match word.split("="):
            case ["since" | "until" as name, text]:
                options[name] = time_of(text)
            case ["user", text]:
                options["user"] = text
            case [name, text]:
                options[name] = int(text)
            case ["values"]:
                options["values"] = True
            case ["locks"]:
                options["with_locks"] = True
    return options


def key_at(word: str) -> str | tuple[str, int]:
    key, _, revision = word.partition("@")
    return (key, int(revision)) if revision else key


async def run_on_log(kv: Dynamic, words: list[str]) -> object:
    match words:
        case ["log", prefix, *options]:
            entries = await all_of(kv.log(Span.prefix(prefix), **log_options(options)))
            has_values = "values" in options
            return " ".join(
                ",".join([str(one.revision), stamp_text(one), *(change_text(c, has_values) for c in one.changes)])
                for one in entries
            )
        case ["log-cut-off", prefix]:
            return (await all_of(kv.log_pages(Span.prefix(prefix))))[-1].is_cut_off
        case ["stamps", *keys]:
            return " ".join(map(stamp_text, await call(kv.stamps, map(key_at, keys))))
        case ["revision-at", text]:
            return await call(kv.revision_at, time_of(text))
    raise ValueError(words)
