from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def logged(path: str, ticket: int) -> Iterator[None]:
    """Records when a lock holder enters and leaves, so that the test can detect an overlap."""
    with open(path, "a", buffering=1) as log:
        log.write(f"enter {ticket}\n")
        try:
            yield
        finally:
            log.write(f"leave {ticket}\n")
