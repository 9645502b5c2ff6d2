"""Prints the names, commands, flags and settings of a manual that exist in the tree of the working directory.

``python -m tests.compatibility.names TREE`` reads the manual of ``TREE``. Each line is a kind and a subject, such as
``member actors.System.spawn``. An argument or a flag follows its owner, with its position if callers may rely on it,
and with ``required`` if it has no default. A default that is a literal has a line of its own.
"""

import argparse
import re
import sys
from pathlib import Path

from orchestrator.cli.main import index_commands, main
from tests.compatibility.python_names import describe_pytest_plugins, describe_python_names
from tools.docs.commands import capture_parser
from tools.docs.settings import SECTIONS, list_alternatives


def describe_names(manual, root):
    yield from describe_python_names(manual, read_manual(root))
    yield from describe_pytest_plugins(root)
    for command in index_commands().values():
        yield from describe_parser(command.name, capture_parser(main, command.name))
    yield from describe_settings()
    yield from describe_variables(manual, root)


def read_manual(root):
    """Read the pages for users, and the examples. The pages for contributors name internals."""
    pages = [path for path in root.glob("docs/**/*.md") if path.parent.name not in ("designs", "development")]
    examples = [*root.glob("examples/**/*.md"), *root.glob("examples/**/*.py")]
    return "\n".join(path.read_text() for path in (root / "README.md", *pages, *examples))


def describe_parser(command, parser):
    yield f"command {command}"
    positionals = [action for action in parser._actions if not action.option_strings]
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for subcommand, subparser in action.choices.items():
                yield from describe_parser(f"{command} {subcommand}", subparser)
        elif action.help != argparse.SUPPRESS:
            is_required = action.required and action.nargs not in ("*", argparse.REMAINDER)
            for flag in action.option_strings or [f"${positionals.index(action) + 1}"]:
                yield f"flag {command} {flag}{' required' if is_required else ''}"
                if type(action.default) in (int, float, str) and action.default not in ("", argparse.SUPPRESS):
                    yield f"default {command} {flag} {action.default!r}"
                yield from (f"choice {command} {flag} {choice}" for choice in action.choices or ())


def describe_settings():
    yield from (f"setting {name}" for name in list_alternatives({"?": ""}))
    for section in (*SECTIONS, "place"):
        yield from (f"setting {section}.{name}" for name in list_alternatives({section: {"?": ""}}))


def describe_variables(manual, root):
    """Describe the environment variables of the manual that the source has as a string literal."""
    source = "\n".join(path.read_text() for name in ("actors", "orchestrator") for path in root.glob(f"{name}/**/*.py"))
    documented = set(re.findall(r"\b(?:[A-Z][A-Z0-9]*(?:_[A-Z0-9]+)+|KUBECONFIG|EDITOR)\b", manual))
    return (f"variable {name}" for name in documented if f'"{name}"' in source)


if __name__ == "__main__":
    print(*sorted(set(describe_names(read_manual(Path(sys.argv[1])), Path.cwd()))), sep="\n")
