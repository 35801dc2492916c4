"""The driver's call hooks."""

from collections.abc import Callable
from contextvars import ContextVar

import sundial

#: The label of the `traced` command that is running.
label = ContextVar("label", default="-")


class CallRecorder:
    def __init__(self) -> None:
        self._ended: list[str] = []
        self.waits_begun = 0

    def take(self) -> str:
        ended, self._ended = self._ended, []
        return " ".join(ended) or "-"

    def record(self, call: sundial.Call) -> Callable[[sundial.CallResult], None]:
        self.waits_begun += call.operation == "wait"
        origin = f"{'background' if call.background else 'foreground'},{label.get()}"

        def end(result: sundial.CallResult) -> None:
            times = f"{int(result.queued * 1000)},{int(result.duration * 1000)}"
            self._ended.append(
                f"{call.operation},{result.outcome},{result.server or '-'},{result.attempts},{origin},{times}"
            )

        return end

    def record_and_fail(self, call: sundial.Call) -> Callable[[sundial.CallResult], None]:
        if call.operation == "get":
            raise RuntimeError("a bug in the hook")
        record_end = self.record(call)

        def end(result: sundial.CallResult) -> None:
            record_end(result)
            raise RuntimeError("a bug in the hook")

        return end
