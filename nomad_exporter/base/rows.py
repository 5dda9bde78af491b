"""Closed lists of names in which each name has a row with all its facts."""

from __future__ import annotations

from enum import StrEnum
from typing import Any, Self


class RowEnum(StrEnum):
    """An enum whose members are declared as ``NAME = "label", row``. A member without a row fails at import.

    A member is its label, as in any ``StrEnum``. A subclass annotates ``row`` with the type of its rows.
    """

    row: Any

    def __new__(cls, label: str, row: object) -> Self:
        member = str.__new__(cls, label)
        member._value_ = label
        member.row = row
        return member
