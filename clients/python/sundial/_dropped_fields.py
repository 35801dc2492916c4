"""Finds the fields of stored JSON that a codec ignores, and that an update would therefore drop (rule 17.3)."""

import json
from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from typing import Any

# The text that replaces a field, to find out whether the validator reads that field.
_PROBE = "#7305928146#"
_NAMES_MAX = 10
# Each probe recodes the whole value, and each entry of a map has paths of its own. So the probes that find no loss
# are limited at each depth.
_PROBES_PER_NAME_MAX = 8
_PROBES_PER_DEPTH_MAX = 100


def dropped_fields(validate: Callable[[Any], object], data: bytes) -> list[str]:
    """Returns the paths of at most ten fields that the validator's result lacks, such as `items[].note`.

    A field that the validator renames or leaves out on purpose is not lost. Such a field is recognized by a probe in
    its place, which the validator either rejects or passes on.
    """
    stored = json.loads(data)
    # The elements of a list share a path, so that a long list needs only one probe for each field.
    is_ignored_by_path: dict[str, bool] = {}
    # One name for each probe that has found no loss.
    known_names_by_depth: dict[int, list[str | int]] = {}

    def rewrite() -> str:
        # The validator gets a copy, because it may change its argument.
        return json.dumps(validate(json.loads(json.dumps(stored))))

    def is_ignored(parent: dict[Any, object] | list[object], name: str | int) -> bool:
        fields: Any = parent
        value, fields[name] = fields[name], _PROBE
        try:
            return _PROBE not in rewrite()
        except Exception:
            return False
        finally:
            fields[name] = value

    def is_dropped(parent: dict[Any, object] | list[object], name: str | int, depth: int) -> bool:
        known = known_names_by_depth.setdefault(depth, [])
        if len(known) == _PROBES_PER_DEPTH_MAX or known.count(name) == _PROBES_PER_NAME_MAX:
            return False
        if is_ignored(parent, name):
            return True
        known.append(name)
        return False

    def visit(parent: object, kept: object, parent_path: str, depth: int) -> Iterator[str]:
        if not isinstance(parent, (dict, list)):
            return
        kept_fields = dict(_fields_of(kept))
        for name, value in list(_fields_of(parent)):
            path = f"{parent_path}[]" if isinstance(name, int) else f"{parent_path}{parent_path and '.'}{name}"
            if name in kept_fields:
                yield from visit(value, kept_fields[name], path, depth + 1)
                continue
            if path not in is_ignored_by_path:
                is_ignored_by_path[path] = is_dropped(parent, name, depth)
                if is_ignored_by_path[path]:
                    yield path
            if not is_ignored_by_path[path]:
                yield from visit(value, None, path, depth + 1)

    return list(islice(visit(stored, json.loads(rewrite()), "", 0), _NAMES_MAX))


def fields_dropped_by[V](encode: Callable[[V], bytes], decode: Callable[[bytes], V], data: bytes) -> list[str]:
    """Like `dropped_fields`, for any codec. Raises an exception if the value or its new encoding is not JSON."""

    def recode(value: object) -> object:
        return json.loads(encode(decode(json.dumps(value, ensure_ascii=False).encode(errors="backslashreplace"))))

    stored = json.loads(data)
    if isinstance(stored, (dict, list)) and isinstance(recode(stored), (dict, list)):
        return dropped_fields(recode, data)
    return []


def _fields_of(value: object) -> Iterable[tuple[str | int, object]]:
    if isinstance(value, dict):
        return value.items()
    return enumerate(value) if isinstance(value, list) else ()
