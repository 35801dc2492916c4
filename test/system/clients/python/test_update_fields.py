"""The rarer ways in which an update keeps unknown fields. The shared scenarios of rule 17.3 have the others."""

import json
import pickle
import unittest
from typing import Any

import sundial
from sundial import codec
from sundial._recipes.update_fields import keeping_fields, with_moved_fields


def entry_of(stored: dict[str, Any]) -> dict[str, int]:
    """Renames `old` to `n`, and omits a `limit` of 0."""
    limit = int(stored.get("limit", 0))
    return {"n": int(stored["old"] if "old" in stored else stored["n"])} | ({"limit": limit} if limit else {})


def updated(used: codec.Codec[Any], stored: object, new: object) -> object:
    return json.loads(keeping_fields(used, b"k", json.dumps(stored).encode(), used.encode(new)))


class UnknownFields(unittest.TestCase):
    def test_a_renamed_field_loses_its_old_name_also_with_a_pickled_codec(self) -> None:
        entries = pickle.loads(pickle.dumps(codec.json(entry_of)))
        self.assertEqual(updated(entries, {"old": 1, "limit": 0, "vip": None}, {"n": 2}), {"n": 2, "vip": None})

    def test_a_large_map_keeps_every_field_that_does_not_hide_the_change(self) -> None:
        book = codec.json(lambda stored: {name: entry_of(entry) for name, entry in stored.items()})
        stored = {str(index): {"old": 1, "limit": 0, "hold": index} for index in range(200)}
        new = {name: {"n": 1} for name in stored} | {"7": {"n": 2}}
        expected = {name: entry | {"n": 1} for name, entry in stored.items()} | {"7": {"n": 2, "hold": 7}}
        self.assertEqual(updated(book, stored, new), expected)

    def test_an_update_fails_if_an_object_with_unknown_fields_moves(self) -> None:
        book = codec.json(lambda stored: {name: entry_of(entry) for name, entry in stored.items()})
        stored = {"a": {"n": 1, "vip": True}, "b": {"n": 2}}
        for new in ({"a": {"n": 2}, "b": {"n": 1}}, {"c": {"n": 1}}):
            self.assertRaisesRegex(sundial.DecodeError, "fields a.vip;", updated, book, stored, new)
        self.assertEqual(updated(book, stored, {"a": {"n": 1}, "c": {"n": 2}}), {"a": stored["a"], "c": {"n": 2}})

    def test_a_long_list_with_omitted_fields_can_change(self) -> None:
        entries = codec.json(lambda stored: [entry_of(entry) for entry in stored])
        self.assertEqual(updated(entries, [{"n": 1, "limit": 0}] * 200, [{"n": 2}]), [{"n": 2}])

    def test_an_own_codec_keeps_the_digits_of_an_unknown_number(self) -> None:
        counts = codec.Codec[int](lambda n: b'{"n":%d}' % n, lambda data: json.loads(data)["n"])
        kept = keeping_fields(counts, b"k", b'{"n":1,"price":0.12345678901234567891}', counts.encode(2))
        self.assertEqual(kept, b'{"n":2,"price":0.12345678901234567891}')

    def test_a_codec_that_names_the_fields_itself_refuses_the_update(self) -> None:
        inner = codec.json(entry_of)
        find = inner.dropped_fields
        assert find is not None
        own = codec.Codec(inner.encode, inner.decode, lambda data: list(find(data)))
        self.assertRaisesRegex(sundial.DecodeError, "fields vip;", updated, own, {"n": 1, "vip": 1}, {"n": 2})

    def test_a_move_fails_if_it_is_unclear_which_value_has_moved(self) -> None:
        deleted = [b'{"n":1,"owner":"ann"}', b'{"n":1,"owner":"bob"}']
        with self.assertRaisesRegex(sundial.DecodeError, "several such values"):
            with_moved_fields(codec.json(entry_of), deleted, {b"new": b'{"n":1}'})
