"""The result of one check of ``podium doctor``."""

from enum import StrEnum
from typing import NamedTuple


class Severity(StrEnum):
    OK = "ok"
    WARNING = "warning"
    """Podium works, but a feature is missing or will fail."""
    ERROR = "error"
    """The cluster cannot start, or a part of it does not work."""


class Finding(NamedTuple):
    severity: Severity
    subject: str
    message: str
    remedy: str = ""


def report_ok(subject: str, message: str) -> Finding:
    return Finding(Severity.OK, subject, message)


def report_warning(subject: str, message: str, remedy: str) -> Finding:
    return Finding(Severity.WARNING, subject, message, remedy)


def report_error(subject: str, message: str, remedy: str) -> Finding:
    return Finding(Severity.ERROR, subject, message, remedy)
