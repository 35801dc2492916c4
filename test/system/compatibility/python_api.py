"""Prints the breaking changes between two copies of the package `sundial`: python_api.py RELEASED TODAY."""

import sys

import griffe


def is_break(breakage: griffe.Breakage) -> bool:
    """griffe also reports a changed expression for an attribute. Only a constant's value is a promise."""
    if breakage.kind is griffe.BreakageKind.ATTRIBUTE_CHANGED_VALUE:
        return breakage.obj.name.isupper()
    return True


def main(released_path: str, today_path: str) -> None:
    released = griffe.load("sundial", search_paths=[released_path], resolve_aliases=True)
    today = griffe.load("sundial", search_paths=[today_path], resolve_aliases=True)
    for breakage in griffe.find_breaking_changes(released, today):
        if is_break(breakage):
            print(f"{breakage.obj.path}: {breakage.kind.value}: {breakage.old_value} -> {breakage.new_value}")


if __name__ == "__main__":
    main(*sys.argv[1:])
