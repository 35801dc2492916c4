"""What a forked child sees of its parent's registration."""

import unittest

from support import ADDRESS, LONG, succeeds_in_child

import sundial


class Fork(unittest.TestCase):
    def test_a_child_must_read_the_key_of_an_inherited_registration(self) -> None:
        with sundial.Client([ADDRESS], timeout=60) as kv, kv.register("inherited-registration", "me", ttl=LONG) as me:

            def check() -> None:
                self.assertFalse(me.is_registered)
                self.assertIsNotNone(kv.get("inherited-registration"))

            self.assertTrue(succeeds_in_child(check))
            self.assertTrue(me.is_registered)
