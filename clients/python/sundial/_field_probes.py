"""Finds out whether a codec reads a field that it does not write back (rule 17.3).

It may rename such a field, or omit it when it is empty. It then either rejects a marker text in the field's place, or
passes the marker on.
"""

import json
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

#: Decodes JSON and encodes the result. It raises an exception if the codec rejects the value.
type Rewrite = Callable[[bytes], bytes]

_MARKER = "#7305928146#"
_MARKERS = re.compile(rb"#7305928146#(\d+)#")
# `json` cannot write a given literal, so a number that a float would change travels as a marked string.
_LITERAL = "#7305928146="
_LITERALS = re.compile(r'"#7305928146=([^"]+)"')
# Each rejected marker costs a rewrite of the whole value, so only this many fields are tested one by one.
_SINGLE_FIELDS_MAX = 32


def _parse_float(literal: str) -> float | str:
    number = float(literal)
    return number if repr(number) == literal else _LITERAL + literal


_EXACT_DECODER = json.JSONDecoder(parse_float=_parse_float)


def parse_exactly(data: bytes) -> object:
    """Parses JSON so that `dump` writes each number back with the same digits."""
    return _EXACT_DECODER.decode(data.decode())


def dump(value: object) -> bytes:
    text = json.dumps(value, ensure_ascii=False, separators=(",", ":"))
    return _LITERALS.sub(r"\1", text).encode(errors="backslashreplace")


@dataclass(frozen=True, eq=False, slots=True)
class Field:
    """A field or an element of the stored value that is missing after a rewrite."""

    parent: Any
    name: str | int
    #: For example `items[].note`.
    path: str
    #: What the rewritten value has in the place of `parent`.
    kept_parent: object


def path_of(parent_path: str, name: str | int) -> str:
    return f"{parent_path}[]" if isinstance(name, int) else f"{parent_path}{parent_path and '.'}{name}"


def missing_fields(stored: object, kept: object, path: str) -> Iterator[Field]:
    """Yields the outermost fields of `stored` that `kept` lacks."""
    kept_fields = dict(_fields_of(kept))
    for name, value in _fields_of(stored):
        if name not in kept_fields:
            yield Field(stored, name, path_of(path, name), kept)
        elif isinstance(value, (dict, list)):
            yield from missing_fields(value, kept_fields[name], path_of(path, name))


class FieldProbes:
    """Tests the fields of one stored value."""

    def __init__(self, stored: object, rewrite: Rewrite) -> None:
        self._stored = stored
        self._rewrite = rewrite

    def unknown_among(self, fields: Iterable[Field], *, is_quick: bool) -> dict[Field, Field]:
        """Returns the fields that the codec ignores, also inside the others. Each is mapped to its entry of `fields`.

        With `is_quick`, it returns many fields without testing them.
        """
        unknown = {}
        level = {field: field for field in fields}
        while level:
            is_many = len(level) > _SINGLE_FIELDS_MAX
            groups = _groups_of(level) if is_many else [[field] for field in level]
            ignored = set(level if is_many and is_quick else self._ignored_among(groups))
            inner: dict[Field, Field] = {}
            for field, outermost in level.items():
                if field in ignored:
                    unknown[field] = outermost
                else:
                    inner.update(dict.fromkeys(_fields_inside(field), outermost))
            level = inner
        return unknown

    def _ignored_among(self, groups: Sequence[list[Field]]) -> list[Field]:
        """Tests all groups at once, and halves them after a rejection."""
        fields = [field for group in groups for field in group]
        if (passed := self._passed_markers(fields)) is not None:
            return [field for index, field in enumerate(fields) if index not in passed]
        if len(groups) == 1:
            return []
        half = len(groups) // 2
        return self._ignored_among(groups[:half]) + self._ignored_among(groups[half:])

    def _passed_markers(self, fields: list[Field]) -> set[int] | None:
        """Returns the indexes of the fields whose markers the codec passes on, or None if it rejects any."""
        values = [field.parent[field.name] for field in fields]
        for index, field in enumerate(fields):
            field.parent[field.name] = f"{_MARKER}{index}#"
        try:
            return set(map(int, _MARKERS.findall(self._rewrite(dump(self._stored)))))
        except Exception:
            return None
        finally:
            for field, value in zip(fields, values, strict=True):
                field.parent[field.name] = value


def _groups_of(fields: Iterable[Field]) -> list[list[Field]]:
    """Groups the same field of a list's elements. A codec omits empty values for another reason than others."""
    groups: dict[tuple[str, bool], list[Field]] = {}
    for field in fields:
        groups.setdefault((field.path, bool(field.parent[field.name])), []).append(field)
    return list(groups.values())


def _fields_inside(field: Field) -> Iterable[Field]:
    """Returns the fields inside a field that the codec reads, unless it has written them back under another name."""
    value = field.parent[field.name]
    if not isinstance(value, (dict, list)) or any(other == value for _, other in _fields_of(field.kept_parent)):
        return ()
    return missing_fields(value, None, field.path)


def _fields_of(value: object) -> Iterable[tuple[str | int, object]]:
    if isinstance(value, dict):
        return value.items()
    return enumerate(value) if isinstance(value, list) else ()
