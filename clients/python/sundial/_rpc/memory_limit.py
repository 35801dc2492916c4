"""Reads the memory limit of this process from Linux's control groups, in versions 1 and 2. See cgroups(7)."""

import re
import sys
from collections.abc import Callable, Iterator
from pathlib import Path, PurePosixPath

# A line of /proc/self/cgroup has a number, the hierarchy's controllers and the group's path.
_V1_GROUP = r"(?m)^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(.*)$"
_V2_GROUP = r"(?m)^0::(.*)$"
# Finds the root, mount point, type and options in a line of /proc/self/mountinfo.
_CGROUP_MOUNT = r"(?m)^\S+ \S+ \S+ (\S+) (\S+) .* - (cgroup2?) \S* (\S+)$"
# The statistic of version 1 also covers the ancestors that a container cannot see.
_V1_LIMITS = {"memory.stat": r"(?m)^hierarchical_memory_limit (\d+)$"}
_V2_LIMITS = {"memory.max": r"^\d+", "memory.high": r"^\d+"}


def _read_if_there(path: str) -> str:
    try:
        return Path(path).read_text(errors="replace")
    except OSError:
        return ""


def memory_limit(read: Callable[[str], str] = _read_if_there) -> int:
    """Returns the lowest limit of the process's cgroup and its ancestors, or `sys.maxsize` if there is none."""
    groups = read("/proc/self/cgroup")
    # A controller belongs to one hierarchy. If version 1 has it, the groups of version 2 do not limit memory.
    is_v1 = re.search(_V1_GROUP, groups) is not None
    group = re.search(_V1_GROUP if is_v1 else _V2_GROUP, groups)
    limits = [sys.maxsize]
    for root, mount_point, kind, options in re.findall(_CGROUP_MOUNT, read("/proc/self/mountinfo")):
        has_memory = "memory" in options.split(",") if is_v1 else kind == "cgroup2"
        if group is None or not has_memory:
            continue
        for directory in _directories_of(PurePosixPath(group[1]), root, mount_point):
            for name, pattern in (_V1_LIMITS if is_v1 else _V2_LIMITS).items():
                limits += map(int, re.findall(pattern, read(str(directory / name))))
    return min(limits)


def _directories_of(group: PurePosixPath, root: str, mount_point: str) -> Iterator[PurePosixPath]:
    """Yields the directories of a group and its ancestors in a mount of the group `root`, or none if it is outside."""
    if group.is_relative_to(root) and ".." not in (below := group.relative_to(root)).parts:
        for ancestor in (below, *below.parents):
            yield mount_point / ancestor
