"""The commands that a rule in YAML describes, and the error for a command that nothing describes. Pure."""

import json
import shlex
from collections.abc import Callable
from fnmatch import fnmatchcase
from typing import Annotated

import msgspec

Commands = Callable[[list[str]], tuple[int, str] | None]
"""Returns the exit code and the output of a command, or None if it does not describe the command."""
MAX_EXIT_CODE = 255


class CommandAnswer(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """``command`` is a shell pattern for the words of a command, joined with spaces."""

    command: str
    exit_code: Annotated[int, msgspec.Meta(ge=0, le=MAX_EXIT_CODE)] = 0
    output: str = ""


class CommandTable(msgspec.Struct, frozen=True):
    """``Commands`` that gives the first matching answer."""

    answers: tuple[CommandAnswer, ...]

    def __call__(self, command: list[str]) -> tuple[int, str] | None:
        line = " ".join(command)
        matching = (answer for answer in self.answers if fnmatchcase(line, answer.command))
        return next(((answer.exit_code, answer.output) for answer in matching), None)


def explain_missing_answer(image: str, command: list[str]) -> str:
    """The error for a command that no behaviour describes, with a rule that does."""
    import glob  # Not needed for a start.

    image, pattern = (json.dumps(glob.escape(text), ensure_ascii=False) for text in (image, " ".join(command)))
    return (
        f"a simulated container runs no program, and no behaviour describes the command `{shlex.join(command)}`. "
        f'Add the rule {{image: {image}, commands: [{{command: {pattern}, exitCode: 0, output: ""}}]}} '
        'to the setting behaviours or the file of --behaviours; command: "*" describes every command. '
        'In Python, use Behaviour(commands=lambda command: (0, ""))'
    )
