"""Limits the warnings that every call of a busy client could cause."""

import logging
import math
import time

_INTERVAL = 60

_logger = logging.getLogger("sundial")


class RareWarnings:
    def __init__(self) -> None:
        self._logged_at: dict[str, float] = {}

    def log(self, template: str, *args: object, exc_info: bool = False) -> None:
        """Logs a warning, unless one with the same template was logged within the last minute."""
        now = time.monotonic()
        if now - self._logged_at.get(template, -math.inf) >= _INTERVAL:
            self._logged_at[template] = now
            _logger.warning(template, *args, exc_info=exc_info)
