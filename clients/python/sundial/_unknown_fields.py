"""Carries the fields of stored JSON that a codec does not know into the value that an update writes (rule 17.3)."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any

from ._field_probes import Field, FieldProbes, Rewrite, dump, missing_fields, parse_exactly, path_of
from ._moved_objects import fields_of_moved_objects


@dataclass(frozen=True, slots=True)
class _Part:
    """A part of the stored value that the new value may need: a missing field, or a list that has some."""

    #: The names that lead to its place in the new value.
    location: tuple[str, ...]
    value: object
    fields: list[Field]
    #: Whether the update has changed the object that holds it.
    is_in_changed_object: bool


# The tests that leave out the parts which the codec reads, each with its `is_quick`. Carrying such a part is usually
# harmless, so the costly tests of a large value run only if it has changed what the codec reads.
_ROUNDS: list[tuple[bool, Callable[[_Part], bool]]] = [
    (True, lambda _: True),
    (False, lambda part: part.is_in_changed_object),
    (False, lambda _: True),
]


def with_unknown_fields(stored_data: bytes, data: bytes, rewrite: Rewrite) -> bytes | list[str]:
    """Returns `data` with the unknown fields of the stored value, or else the paths of those that have no place."""
    try:
        kept_data = rewrite(stored_data)
        if kept_data == stored_data:
            return data
        stored, kept = parse_exactly(stored_data), parse_exactly(kept_data)
        if not any(missing_fields(stored, kept, "")):
            return data
        new = parse_exactly(data)
    except Exception:
        # The value is not JSON, or the callback could not decode it either and replaces it on purpose.
        return data
    comparison = _Comparison()
    comparison.visit(stored, kept, new, (), "")
    comparison.unplaced += fields_of_moved_objects(stored, kept, new)
    probes = FieldProbes(stored, rewrite)
    if unknown := probes.unknown_among(comparison.unplaced, is_quick=False):
        return _paths_of(unknown)
    parts = comparison.parts
    for is_quick, selects in _ROUNDS:
        fields = [field for part in parts if selects(part) for field in part.fields]
        unknown = probes.unknown_among(fields, is_quick=is_quick)
        needed = set(unknown.values())
        parts = [part for part in parts if not selects(part) or not needed.isdisjoint(part.fields)]
        if not parts:
            return data
        merged = _with_parts(data, parts)
        if _is_read_alike(merged, data, rewrite):
            return merged
    return _paths_of(unknown)


@dataclass(frozen=True)
class UnknownFields:
    """The `dropped_fields` of a JSON codec. An update does not call it, but keeps those fields with `rewrite`."""

    rewrite: Rewrite

    def __call__(self, data: bytes) -> list[str]:
        stored = parse_exactly(data)
        fields = missing_fields(stored, parse_exactly(self.rewrite(data)), "")
        return _paths_of(FieldProbes(stored, self.rewrite).unknown_among(fields, is_quick=False))


class _Comparison:
    """Finds the places in the new value for the fields that the codec does not write back."""

    def __init__(self) -> None:
        self.parts: list[_Part] = []
        #: The fields in the lists that the update has changed, whose elements cannot be matched.
        self.unplaced: list[Field] = []

    def visit(self, stored: object, kept: object, new: object, location: tuple[str, ...], path: str) -> None:
        """`kept` is the stored value as the codec writes it back.

        A value that the update has removed, or replaced by another kind of value, takes its fields with it.
        """
        if not isinstance(stored, (dict, list)) or not isinstance(new, (dict, list)):
            return
        if isinstance(kept, (dict, list)) and type(kept) is not type(new):
            return
        if isinstance(stored, dict) and isinstance(new, dict):
            self._visit_object(stored, kept if isinstance(kept, dict) else {}, new, location, path)
        elif isinstance(stored, list) and isinstance(new, list):
            self._visit_list(stored, kept if isinstance(kept, list) else [], new, location, path)
        else:
            self.unplaced += missing_fields(stored, None, path)

    def _visit_object(
        self, stored: dict[str, Any], kept: dict[str, Any], new: dict[str, Any], location: tuple[str, ...], path: str
    ) -> None:
        is_changed = kept != new
        for name, value in stored.items():
            if name in new:
                self.visit(value, kept.get(name), new[name], (*location, name), path_of(path, name))
            elif name not in kept:
                field = Field(stored, name, path_of(path, name), kept)
                self.parts.append(_Part((*location, name), value, [field], is_changed))

    def _visit_list(
        self, stored: list[Any], kept: list[Any], new: list[Any], location: tuple[str, ...], path: str
    ) -> None:
        """The stored elements stay as they are, if the update has at most appended others."""
        if not (fields := list(missing_fields(stored, kept, path))):
            return
        if new[: len(kept)] == kept:
            self.parts.append(_Part(location, stored + new[len(kept) :], fields, len(new) > len(kept)))
        elif new:
            self.unplaced += fields


def _with_parts(data: bytes, parts: list[_Part]) -> bytes:
    root: dict[str, Any] = {"value": parse_exactly(data)}
    for part in parts:
        *steps, name = ("value", *part.location)
        parent = root
        for step in steps:
            parent = parent[step]
        parent[name] = part.value
    return dump(root["value"])


def _is_read_alike(merged: bytes, data: bytes, rewrite: Rewrite) -> bool:
    """Carried fields must not change what the codec reads, as the old name of a renamed field could."""
    try:
        return parse_exactly(rewrite(merged)) == parse_exactly(rewrite(data))
    except Exception:
        return False


def _paths_of(fields: Iterable[Field]) -> list[str]:
    return list(dict.fromkeys(field.path for field in fields))
