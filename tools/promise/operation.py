"""operation: one line of the history file.

SPDX-License-Identifier: MPL-2.0
"""
import dataclasses


@dataclasses.dataclass(slots=True)
class Operation:
    """The times are nanoseconds on the monotonic clock. porcupine/model.go defines the operations and their statuses."""
    client: str
    op: str
    key: str
    value: int = 0
    expected: int = 0
    status: str = "maybe"
    result: int = 0
    start: int = 0
    end: int = 0
    values: list[int] | None = None  # What it saw in each key of a counter, register or sequence

    @property
    def completed(self) -> bool:
        return self.status not in ("nothing", "maybe")

    @property
    def in_doubt(self) -> bool:
        return self.status == "maybe" and self.op not in ("get", "txn_get")

    def as_json(self) -> dict[str, object]:
        return {field.name: value for field in dataclasses.fields(self) if (value := getattr(self, field.name)) is not None}
