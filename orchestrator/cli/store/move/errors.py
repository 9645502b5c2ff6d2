"""The error of ``podium store move``."""

from orchestrator.cli.errors import CommandError


class MoveError(CommandError):
    def __init__(self, reason: object, code: int = 1) -> None:
        super().__init__(f"podium store move: {reason}", code=code)
