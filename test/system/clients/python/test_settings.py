"""What live settings do only in Python. The shared scenarios cover their rules."""

import asyncio
import unittest
from dataclasses import dataclass

from support import ADDRESS, eventually, succeeds_in_child

import sundial


@dataclass(frozen=True)
class Limits:
    rate: int
    token: str = ""

    def __post_init__(self) -> None:
        if " " in self.token:
            raise ValueError(f"{self.token} has a space")


class Settings(unittest.TestCase):
    def setUp(self) -> None:
        self.kv = self.enterContext(sundial.Client([ADDRESS], timeout=60))
        self.keys = self.kv.namespace(f"{self.id()}/")
        self.keys.put("limits/rate", b"1")

    def test_settings_follow_the_store_in_a_forked_child(self) -> None:
        settings = self.keys.config("limits/", Limits)

        def follow() -> None:
            self.keys.put("limits/rate", b"2")
            values = iter(settings)
            while next(values) != Limits(2):
                pass
            self.keys.put("limits/rate", b"3")
            self.assertEqual(next(values), Limits(3))
            eventually(lambda: settings.is_current)

        self.assertTrue(succeeds_in_child(follow))
        eventually(lambda: settings.value == Limits(3))

    def test_a_loop_continues_after_its_timeout(self) -> None:
        values = self.keys.config("limits/", Limits).values(timeout=0.01)
        self.assertEqual(next(values), Limits(1))
        self.assertRaises(sundial.WaitTimeoutError, next, values)
        self.keys.put("limits/rate", b"2")

        def has_new_value() -> bool:
            try:
                return next(values) == Limits(2)
            except sundial.WaitTimeoutError:
                return False

        eventually(has_new_value)

    def test_the_log_omits_the_message_of_the_validation(self) -> None:
        errors: list[sundial.Error] = []
        self.keys.config("limits/", Limits)
        self.keys.config("limits/", Limits, on_error=errors.append)
        with self.assertLogs("sundial") as logs:
            self.keys.put("limits/token", b"my secret")
            eventually(lambda: logs.output and errors)
        self.assertRegex(logs.output[0], "limits/' is rejected by Limits$")
        self.assertRegex(str(errors[0]), "limits/' is rejected by Limits: my secret has a space$")

    def test_settings_stay_readable_after_their_event_loop_has_ended(self) -> None:
        async def load() -> sundial.aio.LiveSettings[Limits]:
            async with sundial.aio.Client([ADDRESS], timeout=60) as kv:
                return await kv.config(f"{self.id()}/limits/", Limits)

        settings = asyncio.run(load())
        self.assertEqual((settings.value, settings.is_current), (Limits(1), False))
