"""The rule by which large messages get memory or wait, as pure functions."""

from collections.abc import Mapping
from enum import Enum, auto
from typing import NamedTuple, Protocol

# A message up to this size may use a reserve beyond the limit. It gets one of so many parts of what is left there, so
# that slow peers never use it up.
_MODEST_BYTES_MAX = 4 << 20
_RESERVE_PARTS = 8
# The most free memory that is kept for that reserve, and again for the calls that finish.
_RESERVE_BYTES_MAX = 64 << 20
# What is always left for modest uploads, so that small calls pass even many large ones.
_RESERVE_BYTES_MIN = 2 << 20
# The number of calls that may finish beyond the limit. With fewer, slow links would take turns.
_FINISHING_UPLOADS = 8
# The number of ways beyond the limit: modest messages, and finishing uploads.
_RESERVES = 2
# A reply can be in memory twice: as the handler's result, and encoded.
_REPLY_COPIES = 2


class Upload(Protocol):
    #: What has arrived of the call.
    held_bytes: int


class RoomFigures(NamedTuple):
    """The state of a `MessageRoom`, in bytes."""

    limit: int
    calls: int
    #: The part of `calls` that is complete, and waits for room for its replies.
    queued: int
    #: The uploads that have a place to finish beyond the limit, each with its size when it got the place.
    finishing: Mapping[Upload, int]
    replies: int
    #: The most by which a reply can have exceeded the limit.
    largest_reply: int
    #: The memory that always stays free. Messages can always use as much.
    margin: int
    #: The free memory beyond the margin. It can be negative.
    spare: int


class Case(Enum):
    """The reason why a message proceeds or waits. The first case that applies decides."""

    #: Messages hold less than the limit, and free memory is ample. The message proceeds.
    WITHIN_LIMIT = auto()
    #: The message fits its part of the reserve, and proceeds.
    MODEST = auto()
    #: A reply fits neither, so its call waits. The remaining cases are for uploads.
    FULL = auto()
    #: Complete calls fill the room or the margin, and will end without this upload. It waits.
    BEHIND_QUEUE = auto()
    #: Other uploads have all the places for finishing beyond the limit. It waits.
    NO_PLACE = auto()
    #: The upload has or gets such a place, and proceeds.
    FINISHING = auto()
    #: The upload has or gets such a place, but waits for memory.
    PAUSED = auto()


def upload_case(room: RoomFigures, upload: Upload, promised: int) -> Case:
    """`promised` stands for the next reads of the uploads that have just been resumed."""
    # The decoder copies each call once.
    is_ample = room.spare - promised > _RESERVES * _reserve(room) + upload.held_bytes
    if _held(room) + promised < room.limit and is_ample:
        return Case.WITHIN_LIMIT
    if upload.held_bytes < min(_modest(room, promised), _spare_for_modest(room, promised) // _RESERVE_PARTS):
        return Case.MODEST
    if room.queued >= min(room.limit, room.margin):
        return Case.BEHIND_QUEUE
    if upload not in room.finishing and len(room.finishing) == _FINISHING_UPLOADS:
        return Case.NO_PLACE
    return Case.FINISHING if _has_memory_to_finish(room, upload) else Case.PAUSED


def reply_case(room: RoomFigures, size: int) -> Case:
    """Decides whether a call may start whose procedure has returned up to `size` bytes before."""
    is_ample = room.replies < room.margin or room.spare > _RESERVES * _reserve(room) + _REPLY_COPIES * size
    if not room.replies or (_held(room) < room.limit and is_ample):
        return Case.WITHIN_LIMIT
    return Case.MODEST if size <= _modest(room, 0) else Case.FULL


def _has_memory_to_finish(room: RoomFigures, upload: Upload) -> bool:
    """The upload that has gone furthest beyond the limit needs only free memory. The others share a reserve."""
    beyond = {one: one.held_bytes - size for one, size in room.finishing.items()}
    beyond.setdefault(upload, 0)
    furthest = max(beyond, key=beyond.__getitem__)
    if upload is furthest:
        return room.spare > upload.held_bytes or room.queued + room.replies < room.margin
    has_room = sum(beyond.values()) - beyond[furthest] < min(room.limit // 4, _reserve(room))
    return has_room and room.spare > sum(one.held_bytes for one in beyond)


def _spare_for_modest(room: RoomFigures, promised: int) -> int:
    """Any upload may begin a large call, so the modest ones together get one reserve, and leave the rest."""
    large = sum(one.held_bytes for one in room.finishing if one.held_bytes > _MODEST_BYTES_MAX)
    used = room.calls - room.queued - large
    return max(room.spare - promised - _RESERVES * _reserve(room), _reserve(room) - used, _RESERVE_BYTES_MIN)


def _modest(room: RoomFigures, promised: int) -> int:
    """Returns the size up to which a message may use what is left of the reserve."""
    excess = max(0, _held(room) + promised - min(room.largest_reply, room.replies) - room.limit)
    return min(_MODEST_BYTES_MAX, min(room.limit // 4 - excess, room.spare - promised) // _RESERVE_PARTS)


def _held(room: RoomFigures) -> int:
    """Returns what counts towards the limit."""
    held = room.calls + room.replies
    for upload, size in room.finishing.items():
        held -= upload.held_bytes - size
    return held


def _reserve(room: RoomFigures) -> int:
    return min(room.margin, _RESERVE_BYTES_MAX)
