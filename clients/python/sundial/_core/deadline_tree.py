"""Finds the oldest queued attempt that has enough time left."""

import math

from .attempt import Attempt


class DeadlineTree:
    """Attempts in order of arrival. Each operation takes amortised logarithmic time."""

    def __init__(self) -> None:
        self._rebuild([])

    def add(self, attempt: Attempt) -> None:
        if self._next_leaf == len(self._nodes):
            self._rebuild(list(self._leaves))
        node = self._leaves[attempt] = self._next_leaf
        self._attempts[node] = attempt
        self._next_leaf += 1
        nodes, deadline = self._nodes, attempt.deadline
        while node > 0 and nodes[node] < deadline:
            nodes[node] = deadline
            node //= 2

    def discard(self, attempt: Attempt) -> None:
        if (node := self._leaves.pop(attempt, None)) is None:
            return
        del self._attempts[node]
        nodes, latest = self._nodes, -math.inf
        while node > 0 and nodes[node] != latest:
            nodes[node] = latest
            sibling = node ^ 1
            latest = max(latest, nodes[sibling])
            node //= 2
        if not self._leaves:
            self._rebuild([])

    def first_from(self, earliest: float) -> Attempt | None:
        """Returns the oldest attempt whose deadline is `earliest` or later."""
        nodes, node = self._nodes, 1
        if nodes[node] < earliest:
            return None
        while 2 * node < len(nodes):
            node = 2 * node if nodes[2 * node] >= earliest else 2 * node + 1
        return self._attempts[node]

    def _rebuild(self, attempts: list[Attempt]) -> None:
        """Closes the gaps, and leaves room for at least as many attempts again."""
        capacity = 1 << (2 * len(attempts)).bit_length()
        #: The second half has the attempts' deadlines. Node n has the later deadline of the nodes 2n and 2n + 1.
        self._nodes: list[float] = [-math.inf] * (2 * capacity)
        self._next_leaf: int = capacity
        self._leaves: dict[Attempt, int] = {}
        self._attempts: dict[int, Attempt] = {}
        for attempt in attempts:
            self.add(attempt)
