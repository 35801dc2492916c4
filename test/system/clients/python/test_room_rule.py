"""The cases of a server's rule for large messages, each beside the nearest figures that give another case."""

import unittest

from sundial._rpc.room_rule import Case, RoomFigures, Upload, reply_case, upload_case

MIB = 1 << 20


class Received:
    def __init__(self, mib: int) -> None:
        self.held_bytes = mib * MIB


def room(
    calls: int = 0, queued: int = 0, replies: int = 0, spare: int = 8192, beyond: tuple[int, ...] = ()
) -> RoomFigures:
    """Takes sizes in MiB. The limit is 256, and each reserve 32. There is an upload of 50 for each of `beyond`."""
    finishing: dict[Upload, int] = {Received(50): (50 - mib) * MIB for mib in beyond}
    return RoomFigures(
        limit=256 * MIB,
        calls=(calls + queued + sum(beyond)) * MIB,
        queued=queued * MIB,
        finishing=finishing,
        replies=replies * MIB,
        largest_reply=0,
        margin=32 * MIB,
        spare=spare * MIB,
    )


UPLOADS = [
    ("just below the limit", room(255), 10, Case.WITHIN_LIMIT),
    ("with ample memory", room(10, spare=75), 10, Case.WITHIN_LIMIT),
    ("without ample memory", room(10, spare=74), 10, Case.FINISHING),
    ("a small one at the limit", room(256), 1, Case.MODEST),
    ("a small one, with little reserve left", room(312), 1, Case.FINISHING),
    ("a small one, short of memory", room(23, spare=60), 1, Case.MODEST),
    ("a small one, when others have used the reserve", room(24, spare=60), 1, Case.FINISHING),
    ("behind complete calls", room(queued=256), 10, Case.BEHIND_QUEUE),
    ("short of memory, behind a margin of complete calls", room(queued=32, spare=70), 10, Case.BEHIND_QUEUE),
    ("short of memory, behind fewer complete calls", room(queued=31, spare=70), 10, Case.FINISHING),
    ("as the eighth beyond the limit", room(256, beyond=(1,) * 7), 10, Case.FINISHING),
    ("as the ninth beyond the limit", room(256, beyond=(1,) * 8), 10, Case.NO_PLACE),
    ("alone, without free memory", room(256, spare=0), 10, Case.FINISHING),
    ("beside replies, with memory for its copy", room(256, replies=32, spare=11), 10, Case.FINISHING),
    ("beside replies, without it", room(256, replies=32, spare=10), 10, Case.PAUSED),
    ("behind others that leave some of their reserve", room(256, beyond=(40, 31)), 10, Case.FINISHING),
    ("behind others that have used their reserve", room(256, beyond=(40, 32)), 10, Case.PAUSED),
    ("behind another, with memory for both", room(256, spare=61, beyond=(40,)), 10, Case.FINISHING),
    ("behind another, without it", room(256, spare=60, beyond=(40,)), 10, Case.PAUSED),
]

REPLIES = [
    ("the only one, in a full room", room(256, spare=0), 100, Case.WITHIN_LIMIT),
    ("below the margin, without free memory", room(replies=31, spare=0), 100, Case.WITHIN_LIMIT),
    ("with ample memory", room(replies=32, spare=265), 100, Case.WITHIN_LIMIT),
    ("without ample memory", room(replies=32, spare=264), 100, Case.FULL),
    ("a modest one at the limit", room(replies=256), 4, Case.MODEST),
    ("a larger one at the limit", room(replies=256), 5, Case.FULL),
    ("after the reserve is used up", room(replies=320), 1, Case.FULL),
]


class RoomRule(unittest.TestCase):
    def test_uploads(self) -> None:
        for name, figures, mib, expected in UPLOADS:
            with self.subTest(name):
                self.assertIs(upload_case(figures, Received(mib), 0), expected)

    def test_replies(self) -> None:
        for name, figures, mib, expected in REPLIES:
            with self.subTest(name):
                self.assertIs(reply_case(figures, mib * MIB), expected)
