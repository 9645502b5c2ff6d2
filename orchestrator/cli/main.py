"""The entry point of ``podium``: runs one command and prints its error, if any, as one line."""

from __future__ import annotations

import argparse
import contextlib
import importlib
import sys
from collections.abc import Sequence

from orchestrator.cli.commands import COMMANDS, VERBS, Command
from orchestrator.cli.errors import CommandError, print_error
from orchestrator.cli.show.escaping import restore_standard_streams, wrap_standard_streams


def index_commands() -> dict[str, Command]:
    return {command.name: command for command in (*COMMANDS, *VERBS)}


def format_usage(commands: dict[str, Command]) -> str:
    lines = ["usage: podium COMMAND [options]      (podium COMMAND --help lists the options)"]
    for group in dict.fromkeys(command.group for command in commands.values()):
        lines.append(f"\n{group}:")
        lines.extend(f"  {c.name:<14} {c.help}" for c in commands.values() if c.group == group)
    return "\n".join(lines)


def parse_arguments(parser: argparse.ArgumentParser, argv: list[str]) -> argparse.Namespace:
    """Parse options and positional arguments in any order. Arguments after ``--`` go to ``options.after`` unparsed."""
    end = argv.index("--") if "--" in argv else len(argv)
    try:
        options = parser.parse_intermixed_args(argv[:end])
    except TypeError:  # ``parse_intermixed_args`` does not support subcommands.
        options = parser.parse_args(argv[:end])
    options.after = argv[end + 1 :]
    return options


@restore_standard_streams()
def main(arguments: Sequence[str] | None = None) -> int:
    """Run one command and return its exit code: 0 success, 1 failure, 2 invalid arguments, 130 interrupted."""
    name, *argv = (sys.argv[1:] if arguments is None else arguments) or ["help"]
    try:
        code = _run_command(name, argv)
        _flush_stdout()
    except CommandError as error:
        return print_error(str(error), code=error.exit_code)
    except KeyboardInterrupt:
        return 130
    except OSError as error:
        with contextlib.suppress(OSError):
            _flush_stdout()
        if isinstance(error, BrokenPipeError):
            return 0
        return print_error(f"podium {name}: {error.strerror or error}{f': {error.filename}' if error.filename else ''}")
    except _get_jsonpath_error_class() as error:
        return print_error(str(error), code=2)
    return code


def _run_command(name: str, argv: list[str]) -> int:
    commands = index_commands()
    if name in ("-h", "--help", "help"):
        print(format_usage(commands))
        return 0
    command = commands.get(name)
    if command is None:
        raise CommandError(f"podium: unknown command {name!r}; `podium help` lists the commands", code=2)
    module = importlib.import_module(f"orchestrator.cli.{command.module}")
    parser = argparse.ArgumentParser(prog=f"podium {name}", description=command.help, allow_abbrev=False)
    module.arguments(parser)
    options = parse_arguments(parser, argv)
    options.command = name
    wrap_standard_streams()  # Not earlier, because argparse may print its help in colour.
    code: int = module.run(options)
    return code


def _flush_stdout() -> None:
    """Write buffered output. If that fails, discard it: Python would report the error again when it exits."""
    try:
        if sys.stdout is not None and not sys.stdout.closed:
            sys.stdout.flush()
    except OSError as error:
        with contextlib.suppress(OSError):
            sys.stdout.close()
        if not isinstance(error, BrokenPipeError):
            raise


def _get_jsonpath_error_class() -> type[ValueError]:
    """The exception class for invalid JSONPath templates. Importing it costs 5 ms, so that waits for an error."""
    from orchestrator.apimachinery.jsonpath import PathError

    return PathError


if __name__ == "__main__":
    sys.exit(main())
