"""The error and the warnings of ``podium backup``."""

import sys


class BackupError(Exception):
    """A backup or restore cannot continue. The message is one sentence for the user."""


def print_warning(message: str) -> None:
    print(f"podium backup: {message}", file=sys.stderr)
