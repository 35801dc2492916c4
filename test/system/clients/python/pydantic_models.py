"""How a document fills a pydantic model. These tests need no server."""

import unittest
from dataclasses import dataclass
from datetime import date
from typing import Annotated, Any, Literal

from pydantic import BaseModel, Field, HttpUrl, SecretStr, field_validator
from test_setting_types import fill

from sundial._recipes.setting_problems import Mismatch


class Database(BaseModel):
    url: HttpUrl
    password: SecretStr
    max_size: int = 10


class Disk(BaseModel):
    kind: Literal["disk"]
    target: int


class Bucket(BaseModel):
    kind: Literal["bucket"]
    target: str


class Shop(BaseModel, coerce_numbers_to_str=True):
    db: Database | None = None
    version: str = ""
    port: Annotated[int, Field(strict=True)] = 80
    since: Annotated[date, Field(strict=True)] = date.min
    proxy: str | None = "squid"
    labels: dict[str, str] = {}
    anything: Any = None
    storage: Disk | Bucket | None = None
    scrape: bool = Field(default=False, alias="prometheus.io.scrape")

    @field_validator("version")
    @classmethod
    def released(cls, version: str) -> str:
        if version == "s3cret":
            raise KeyError(version)
        return version


class Models(unittest.TestCase):
    def problem(self, values: dict[str, str], *, with_details: bool = False) -> str:
        with self.assertRaises(Mismatch) as caught:
            fill(Shop, values)
        return caught.exception.describe(lambda path: f"app/{path}", with_details=with_details)

    def test_the_declared_type_decides_how_text_is_read(self) -> None:
        shop = fill(
            Shop,
            {
                ".sundial-types": '{"port":"string"}',
                "db/url": "https://db1/",
                "db/password": "123456",
                "db/max-size": "9007199254740993",
                "version": "1.10",
                "port": "8080",
                "since": "2027-01-09",
                "labels/build": "1e3",
                "anything": "1.5",
                "storage/kind": "bucket",
                "storage/target": "2027",
                "prometheus.io.scrape": "true",
            },
        )
        self.assertEqual((shop.db.password.get_secret_value(), shop.db.max_size), ("123456", 9007199254740993))
        self.assertEqual((shop.version, shop.port, shop.since), ("1.10", 8080, date(2027, 1, 9)))
        self.assertEqual((shop.labels, shop.anything, shop.scrape), ({"build": "1e3"}, 1.5, True))
        self.assertEqual(shop.storage, Bucket(kind="bucket", target="2027"))

    def test_a_null_selects_the_default_unless_the_field_allows_it(self) -> None:
        shop = fill(Shop, {".sundial-types": '{"port":"null","proxy":"null"}', "port": "", "proxy": ""})
        self.assertEqual((shop.port, shop.proxy), (80, None))

    def test_an_error_names_the_key_and_no_value(self) -> None:
        values = {"db/url": "s3cret", "db/password": "s3cret", "port": "s3cret"}
        self.assertEqual(self.problem(values), "'app/db/url' is rejected by Shop; 'app/port' is rejected by Shop")
        self.assertNotIn("s3cret", self.problem(values, with_details=True))
        self.assertEqual(self.problem({"version": "s3cret"}), "'app/' is rejected by Shop")
        self.assertEqual(self.problem({"PORT": "1", "port": "2"}), "'app/PORT' is also set as 'port'")

    def test_a_model_can_be_a_field_of_a_dataclass(self) -> None:
        @dataclass
        class Outer:
            shop: Shop

        self.assertEqual(fill(Outer, {"shop/version": "2.0"}).shop.version, "2.0")
        self.assertEqual(fill(Outer, {}).shop, Shop())
