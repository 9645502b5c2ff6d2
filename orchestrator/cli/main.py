"""The entry point of ``podium``: runs one command and prints its error, if any, as one line."""

import argparse
import atexit
import contextlib
import gc
import importlib
import os
import re
import sys
from collections.abc import Callable, Sequence
from typing import NoReturn

from orchestrator.cli.clusters.alternatives import suggest_instead_of_default
from orchestrator.cli.clusters.doubt import check_default_cluster
from orchestrator.cli.commands import (
    COMMANDS,
    COMMANDS_WITH_PROGRAM,
    FIRST_COMMANDS,
    FOREIGN_COMMANDS,
    KUBECTL_COMMANDS,
    UNIX_COMMANDS,
    VERBS,
    Command,
    list_actions,
)
from orchestrator.cli.errors import CommandError, NeedsKubectl, print_error
from orchestrator.cli.parsing import CommandParser, parse_arguments
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.terminal.escaping import escape_line, restore_standard_streams, wrap_standard_streams

UNDECODED_BYTE = re.compile("[\udc80-\udcff]")
"""How Python keeps a byte of an argument that is not UTF-8. Such a text works as a path, but cannot be sent."""
VERB_GC_THRESHOLD = 200_000
"""Allocations between two collections. Verbs decode large lists without cycles, which each collection would search."""


def index_commands() -> dict[str, Command]:
    return {command.name: command for command in (*COMMANDS, *VERBS)}


def format_usage(commands: dict[str, Command]) -> str:
    lines = ["usage: podium COMMAND [options]      (podium COMMAND --help lists the options)"]
    groups = {"first steps": [commands[name] for name in FIRST_COMMANDS]}
    for command in commands.values():
        if command.name not in FIRST_COMMANDS:
            groups.setdefault(command.group, []).append(command)
    for group, members in groups.items():
        lines.append(f"\n{group}:")
        lines.extend(f"  {command.name:<14} {command.help}" for command in members)
    return "\n".join(lines)


def split_command_line(words: list[str]) -> tuple[str, list[str]]:
    """The name of the command, and its arguments. As with kubectl, options may stand before the name."""
    commands, end = index_commands(), words.index("--") if "--" in words else len(words)
    if not words or not words[0].startswith("-"):
        return words[0] if words else "help", words[1:]
    for index, word in enumerate(words[:end]):
        if word in commands and not _may_expect_value(commands[word], words[index - 1]):
            rest = words[index + 1 :]
            first_option = next((number for number, text in enumerate(rest) if text.startswith("-")), len(rest))
            return word, [*rest[:first_option], *words[:index], *rest[first_option:]]
    return words[0], words[1:]


def _may_expect_value(command: Command, word: str) -> bool:
    """Whether ``word`` is an option without its value, and not a switch of ``command``."""
    if not word.startswith("-") or "=" in word or (len(word) > 2 and not word.startswith("--")):
        return False
    parser = CommandParser()
    _add_arguments(command, parser)
    return not any(word in action.option_strings and action.nargs == 0 for action in list_actions(parser))


def _add_arguments(command: Command, parser: argparse.ArgumentParser) -> None:
    importlib.import_module(f"orchestrator.cli.{command.module}").arguments(parser)


def run_program() -> NoReturn:
    """Run ``main`` as a process. A verb skips the teardown of modules, which takes 7% of a small command's time."""
    code = main()
    if _is_short_lived(split_command_line(sys.argv[1:])[0]):
        atexit._run_exitfuncs()
        for stream in filter(None, (sys.stdout, sys.stderr)):
            with contextlib.suppress(OSError, ValueError):  # ``main`` has reported a failure of the output.
                stream.flush()
        os._exit(code)
    sys.exit(code)


def _is_short_lived(name: str) -> bool:
    return name != "fork" and any(verb.name == name for verb in VERBS)  # A fork runs a cluster.


@restore_standard_streams()
def main(arguments: Sequence[str] | None = None) -> int:
    """Run one command and return its exit code: 0 success, 1 failure, 2 invalid arguments, 130 interrupted."""
    if arguments is None and "_ARGCOMPLETE" in os.environ:
        from orchestrator.cli.completion import complete_command_line

        complete_command_line(index_commands(), _add_arguments)
    words = list(sys.argv[1:] if arguments is None else arguments)
    name, argv = split_command_line(words)
    try:
        if arguments is None:
            _import_without_collection(name)
        code = _run_command(name, argv)
        _flush_stdout()
    except NeedsKubectl as error:
        from orchestrator.cli.kubectl_advice import suggest_kubectl

        return print_error(f"{error}; {suggest_kubectl(name, argv)}", code=2)
    except CommandError as error:
        return print_error(str(error), code=error.exit_code)
    except JoinError as error:
        return print_error(f"podium {name}: {error}")
    except KeyboardInterrupt:
        return 130
    except OSError as error:
        with contextlib.suppress(OSError):
            _flush_stdout()
        if isinstance(error, BrokenPipeError):
            return 0
        return print_error(f"podium {name}: {error.strerror or error}{f': {error.filename}' if error.filename else ''}")
    except UnicodeEncodeError as error:
        if not UNDECODED_BYTE.search(error.object):
            raise
        return print_error(f"podium {name}: {_name_undecoded_input(words)} is not valid UTF-8", code=2)
    except _get_jsonpath_error_class() as error:
        return print_error(str(error), code=2)
    return code


def _name_undecoded_input(words: Sequence[str]) -> str:
    """Name an argument by its position, because it may be secret."""
    positions = [number for number, word in enumerate(words, 1) if UNDECODED_BYTE.search(word)]
    return f"argument {' or '.join(map(str, positions))}" if positions else "a file name or an environment variable"


def _import_without_collection(name: str) -> None:
    """Import a command's modules, and hide them from the garbage collector. This affects the whole process."""
    if (command := index_commands().get(name)) and (name not in UNIX_COMMANDS or hasattr(os, "geteuid")):
        gc.disable()
        importlib.import_module(f"orchestrator.cli.{command.module}")
        gc.freeze()
        gc.enable()
        if _is_short_lived(name):
            gc.set_threshold(VERB_GC_THRESHOLD)


def _run_command(name: str, argv: list[str]) -> int:
    commands = index_commands()
    if name == "--version":
        name, argv = "version", ["--client"]
    if name == "help" and argv and argv[0] in commands:
        name, argv = argv[0], [*argv[1:], "--help"]
    if name in ("-h", "--help", "help"):
        print(format_usage(commands))
        return 0
    for words in (name, " ".join((name, *argv[:1]))):
        if words in FOREIGN_COMMANDS:
            raise CommandError(f"podium: unknown command {words!r}; {FOREIGN_COMMANDS[words]}", code=2)
    if name in KUBECTL_COMMANDS:
        raise NeedsKubectl(f"podium: unknown command {name!r}")
    command = commands.get(name)
    if command is None:
        problem = f"no command follows {name}" if name.startswith("-") else f"unknown command {name!r}"
        raise CommandError(f"podium: {problem}; `podium help` lists the commands", code=2)
    if name in UNIX_COMMANDS and not hasattr(os, "geteuid"):
        raise CommandError(f"podium {name}: this command needs Linux or macOS; on Windows, run it in WSL 2", code=2)
    module = importlib.import_module(f"orchestrator.cli.{command.module}")
    parser = CommandParser(prog=f"podium {name}", description=command.help, allow_abbrev=False)
    module.arguments(parser)
    options = _parse_or_suggest_kubectl(name, parser, argv)
    options.command = name
    wrap_standard_streams()  # Not earlier, because argparse may print its help in colour.
    return _run_with_suggestion(module.run, options)


def _parse_or_suggest_kubectl(name: str, parser: argparse.ArgumentParser, argv: list[str]) -> argparse.Namespace:
    if "--" in argv and name not in COMMANDS_WITH_PROGRAM:  # The words after the dashes are ordinary arguments.
        end = argv.index("--")
        if any(word.startswith("-") for word in argv[end + 1 :]):
            parser.error("options must stand before --")
        argv = [*argv[:end], *argv[end + 1 :]]
    try:
        return parse_arguments(parser, argv)
    except SystemExit as ended:
        from orchestrator.cli import kubectl_advice

        if ended.code and kubectl_advice.needs_kubectl(name, argv):
            print(escape_line(kubectl_advice.suggest_kubectl(name, argv)), file=sys.stderr)
        raise


def _run_with_suggestion(run: Callable[[argparse.Namespace], int], options: argparse.Namespace) -> int:
    """Run a command. If it has used the default cluster, which did not run, name the other clusters afterwards."""
    check_default_cluster(options)
    suggestion = suggest_instead_of_default(options)
    try:
        code = run(options)
    except CommandError as error:
        if not suggestion or isinstance(error, NeedsKubectl):
            raise
        raise CommandError(f"{error}\n{suggestion}", error.exit_code) from error
    if suggestion:
        _flush_stdout()
        print(suggestion, file=sys.stderr)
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
    run_program()
