"""Finds the objects that an update seems to have moved inside a value (rule 17.3).

JSON does not show whether such an object has moved, or whether another was edited to read the same, so its unknown
fields have no certain place.
"""

from collections.abc import Iterator

from ._field_probes import Field, dump, missing_fields, path_of


def fields_of_moved_objects(stored: object, kept: object, new: object) -> Iterator[Field]:
    """Yields the missing fields of each object that has left its place, and appears in another."""
    arrived = set(_new_objects(kept, new))

    def visit(stored: object, kept: object, new: object, path: str) -> Iterator[Field]:
        # The elements of a list that still has some are never matched by their place.
        if not isinstance(kept, (dict, list)) or kept == new or (isinstance(new, list) and new):
            return
        if dump(kept) in arrived:
            yield from missing_fields(stored, kept, path)
            return
        stored_members, new_members = _members_of(stored), _members_of(new)
        for name, member in _members_of(kept).items():
            yield from visit(stored_members.get(name), member, new_members.get(name), path_of(path, name))

    return visit(stored, kept, new, "")


def _new_objects(kept: object, new: object) -> Iterator[bytes]:
    """Yields the JSON of each object with fields that differs from what its place had."""
    if not isinstance(new, (dict, list)) or kept == new:
        return
    if isinstance(new, dict) and new:
        yield dump(new)
    kept_members = _members_of(kept)
    for name, member in _members_of(new).items():
        yield from _new_objects(kept_members.get(name), member)


def _members_of(value: object) -> dict[str | int, object]:
    if isinstance(value, list):
        return dict(enumerate(value))
    return value if isinstance(value, dict) else {}
