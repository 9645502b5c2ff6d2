"""The errors of commands. An error is one line that also says what to do next."""

import sys


class CommandError(Exception):
    """Ends the command: prints the message as one line and exits with ``code``."""

    def __init__(self, message: str, code: int = 1) -> None:
        super().__init__(message)
        self.exit_code = code


class NeedsKubectl(CommandError):
    """Podium lacks something that kubectl has. The entry point adds the kubectl command to the message."""

    def __init__(self, message: str) -> None:
        super().__init__(message, code=2)


def print_error(message: str, code: int = 1) -> int:
    from orchestrator.cli.hints import adapt_quoted_commands

    print(adapt_quoted_commands(message), file=sys.stderr)
    return code
