"""Closed lists of names in which each name has a row with all its facts."""

from __future__ import annotations

from enum import StrEnum, unique
from typing import Any, Self


class RowEnum(StrEnum):
    """An enum whose members are declared as ``NAME = "label", row``.

    A member without a row or without a label of its own fails at import.
    A member is its label, as in any ``StrEnum``. A subclass annotates ``row`` with the type of its rows.
    """

    row: Any

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        unique(cls)  # A copied row that keeps its label would otherwise be dropped as an alias.

    def __new__(cls, label: str, row: object) -> Self:
        member = str.__new__(cls, label)
        member._value_ = label
        member.row = row
        return member
