"""The places where a document does not fit the type of the settings (rule 21.3)."""

from collections.abc import Callable
from typing import NamedTuple

_PROBLEMS_SHOWN_MAX = 10


class Problem(NamedTuple):
    #: It has the form `/db/hosts[0]`.
    path: str
    text: str
    #: The message of the application's own validation, which may quote a value.
    detail: str = ""


class Mismatch(Exception):
    """Lists the places where a document does not fit its type."""

    def __init__(self, problems: list[Problem]) -> None:
        self.problems = problems

    def describe(self, key_of: Callable[[str], str], *, with_details: bool) -> str:
        """`key_of` adds the prefix to a path such as `db/hosts[0]`."""
        lines = [
            f"{key_of(path.removeprefix('/'))!r} {text}" + (f": {detail}" if with_details and detail else "")
            for path, text, detail in self.problems[:_PROBLEMS_SHOWN_MAX]
        ]
        if (hidden := len(self.problems) - len(lines)) > 0:
            lines.append(f"and {hidden} more")
        return "; ".join(lines)

    def below(self, name: str | int) -> list[Problem]:
        return [Problem(path_step(name) + path, text, detail) for path, text, detail in self.problems]


def mismatch_of(text: str, detail: str = "") -> Mismatch:
    return Mismatch([Problem("", text, detail)])


def path_step(name: str | int) -> str:
    return f"[{name}]" if isinstance(name, int) else f"/{name}"
