"""How a document fills a dataclass. These tests need no server."""

import enum
import json
import unittest
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, make_dataclass
from datetime import date, timedelta
from decimal import Decimal
from ipaddress import IPv4Address
from pathlib import Path
from typing import Annotated, Any, Literal, NewType
from uuid import UUID

from sundial._recipes.document import Documents
from sundial._recipes.setting_problems import Mismatch
from sundial._recipes.setting_types import filler_for


def fill(schema: object, values: dict[str, str]) -> Any:  # noqa: ANN401
    pairs = {f"app/{key}".encode(): text.encode() for key, text in values.items()}
    return filler_for(schema)(Documents(b"app/").of(pairs))


class Level(enum.Enum):
    LOW = 1
    VERY_HIGH = 2


@dataclass
class Pool:
    max_connections: int = 10


@dataclass
class Database:
    host: str
    pool: Pool
    password: str | None
    port: int = 5432

    def __post_init__(self) -> None:
        if self.port < 1:
            raise ValueError("port must be positive")


@dataclass
class Route:
    path: str
    children: list[Route] = field(default_factory=list)


@dataclass
class Shop:
    db: Database
    connection_strings: dict[str, str] = field(default_factory=dict)
    routes: Sequence[Route] = ()
    scrape: bool = field(default=False, metadata={"name": "prometheus.io/scrape"})
    limit: int | None = 5


type Tree = int | list[Tree]

Port = NewType("Port", int)

ACCEPTED: list[tuple[object, str, object]] = [
    (str, "1.10", "1.10"),
    (str, "False", "False"),
    (int, "1e3", 1000),
    (int, "123456789012345678901234567890", 123456789012345678901234567890),
    (float, "2", 2.0),
    (float, "1e20", 1e20),
    (Decimal, "0.10000000000000000000000000000001", Decimal("0.10000000000000000000000000000001")),
    (bool, "False", False),
    (timedelta, "1h30m0.5s", timedelta(minutes=90, milliseconds=500)),
    (timedelta, "0", timedelta()),
    (date, "2027-01-09", date(2027, 1, 9)),
    (Path, "/srv", Path("/srv")),
    (Level, "2", Level.VERY_HIGH),
    (Level, "very-high", Level.VERY_HIGH),
    (Literal["1", "2"], "2", "2"),
    (Literal["off", 3], "3", 3),
    (str | int, "80", 80),
    (str | int, "080", "080"),
    (str | list[str], '["a"]', ["a"]),
    (list[str | None], '["1", null]', ["1", None]),
    (tuple[str, int], '["a", 1]', ("a", 1)),
    (frozenset[int], "[1, 1]", frozenset({1})),
    (Mapping[int, str], '{"404": "gone"}', {404: "gone"}),
    (frozendict[str, int], '{"a": 1}', frozendict(a=1)),
    (Annotated[Port, "documentation"], "80", 80),
    (Tree, "[1, [2]]", [1, [2]]),
    (Any, '{"a": [1, 0.1, "1"]}', {"a": [1, 0.1, "1"]}),
]

REJECTED: list[tuple[object, str, str]] = [
    (int, "1.5", "'app/value' must be an integer"),
    (int, "true", "'app/value' must be an integer"),
    (int, "1e999999999", "'app/value' must be an integer"),
    (int, "1e9999999999999999999999", "'app/value' must be an integer"),
    (float, "NaN", "'app/value' must be a number that a float can hold"),
    (timedelta, "5000", "'app/value' must be a duration with a unit, such as 500ms or 1h30m"),
    (timedelta, "99999999999999h", "'app/value' must be a duration with a unit, such as 500ms or 1h30m"),
    (Level, "true", "'app/value' must be one of 1, 2"),
    (list[int], "1", "'app/value' must be a list"),
    (list[int], "[1, null]", "'app/value[1]' must be an integer"),
    (tuple[int, int], "[1]", "'app/value' must be a list of 2 items"),
    (set[Any], "[[]]", "'app/value' has an item that a set cannot hold"),
    (dict[int, int], '{"1": 1, "1.0": 2}', "'app/value' has two names for the same key"),
    (int | list[int], '["a"]', "'app/value[0]' must be an integer"),
]


def holder_of(hint: object) -> type:
    return make_dataclass("Holder", [("value", hint)])


class SettingTypes(unittest.TestCase):
    def problem(self, schema: object, values: dict[str, str]) -> str:
        with self.assertRaises(Mismatch) as caught:
            fill(schema, values)
        return caught.exception.describe(lambda path: f"app/{path}", with_details=True)

    def test_a_value_gets_the_type_of_its_field(self) -> None:
        for hint, text, expected in ACCEPTED:
            with self.subTest(hint=hint, text=text):
                value = fill(holder_of(hint), {"value": text}).value
                self.assertEqual((value, type(value)), (expected, type(expected)))

    def test_a_value_that_does_not_fit_is_rejected(self) -> None:
        for hint, text, expected in REJECTED:
            with self.subTest(hint=hint, text=text):
                self.assertEqual(self.problem(holder_of(hint), {"value": text}), expected)

    def test_no_message_contains_the_value(self) -> None:
        for hint in (
            int,
            float,
            bool,
            Decimal,
            timedelta,
            date,
            UUID,
            IPv4Address,
            Level,
            Literal["a"],
            list[str],
            Pool,
        ):
            self.assertNotIn("hunter2", self.problem(holder_of(hint), {"value": "hunter2"}))

    def test_names_match_in_any_spelling(self) -> None:
        values = {
            ".sundial-types": '{"prometheus.io/scrape": "name"}',
            "DB/Host": "db1",
            "DB/pool/max-connections": "3",
            "ConnectionStrings/Main_Db": "a",
            "prometheus.io/scrape": "true",
            "routes": '[{"path": "/", "children": [{"path": "/a"}]}]',
            "other": "1",
        }
        shop = fill(Shop, values)
        routes = (Route("/", [Route("/a")]),)
        self.assertEqual(shop, Shop(Database("db1", Pool(3), None), {"Main_Db": "a"}, routes, scrape=True))

    def test_a_null_selects_the_default_unless_the_field_allows_none(self) -> None:
        shop = fill(
            Shop,
            {"db": '{"host": "db1", "port": null, "pool": null}', "limit": "", ".sundial-types": '{"limit": "null"}'},
        )
        self.assertEqual(shop, Shop(Database("db1", Pool(10), None, 5432), limit=None))

    def test_all_problems_are_named_by_their_paths(self) -> None:
        problem = self.problem(Shop, {"Routes": '[{"path": null}]', "limit": "1", "LIMIT": "2"})
        self.assertEqual(
            problem,
            "'app/db/host' is missing; 'app/Routes[0]/path' must not be null; 'app/limit' is also set as 'LIMIT'",
        )
        problem = self.problem(holder_of(list[int]), {"value": json.dumps(["a"] * 12)})
        self.assertRegex(problem, r"\[9\]' must be an integer; and 2 more$")

    def test_post_init_validates(self) -> None:
        problem = self.problem(Shop, {"db/host": "db1", "db/port": "0"})
        self.assertEqual(problem, "'app/db' is rejected by Database: port must be positive")

    def test_an_unsupported_type_is_rejected_before_any_document(self) -> None:
        with self.assertRaisesRegex(TypeError, "Holder.value has the type <class 'complex'>"):
            filler_for(holder_of(list[complex]))
