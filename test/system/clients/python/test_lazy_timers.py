"""The timers of operations, on an event loop whose clock and timers the test controls."""

import unittest
from unittest import mock

from sundial._core.lazy_timers import DEFERRAL, LazyTimers


class Deferring(unittest.TestCase):
    def setUp(self) -> None:
        self.loop = mock.Mock()
        self.loop.time.return_value = 100
        self.timers = LazyTimers(self.loop)
        self.callback = mock.Mock()

    def hand_over(self) -> None:
        delay, callback = self.loop.call_later.call_args.args
        self.assertEqual(delay, DEFERRAL)
        self.loop.call_later.reset_mock()
        self.loop.time.return_value += delay
        callback()

    def test_long_timers_that_are_cancelled_soon_share_one_timer_of_the_loop(self) -> None:
        for key in range(100):
            self.timers.start(key, 10, self.callback)
            self.timers.cancel(key)
        self.loop.call_later.assert_called_once()
        self.hand_over()
        self.loop.call_at.assert_not_called()
        self.loop.call_later.assert_not_called()

    def test_each_timer_that_lasts_keeps_its_due_time_and_can_still_be_cancelled(self) -> None:
        for key in ("first", "second"):
            self.loop.call_at.reset_mock()
            due_at = self.loop.time() + 10
            self.timers.start(key, 10, self.callback)
            self.hand_over()
            self.loop.call_at.assert_called_once_with(due_at, self.callback, context=mock.ANY)
        self.timers.cancel("first")
        self.loop.call_at.return_value.cancel.assert_called_once()

    def test_a_short_timer_reaches_the_loop_immediately(self) -> None:
        self.timers.start("key", DEFERRAL / 2, self.callback)
        self.loop.call_later.assert_called_once_with(DEFERRAL / 2, self.callback, context=mock.ANY)
        self.timers.cancel("key")
        self.loop.call_later.return_value.cancel.assert_called_once()
