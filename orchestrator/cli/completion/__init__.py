"""``podium completion``: prints the script with which a shell completes commands, options and object names.

For each Tab key, the script runs ``podium`` with the command line in environment variables. ``main`` then calls
``complete_command_line``, which leaves the protocol to argcomplete. ``names`` asks the cluster for names.
"""

import argparse
import os
from collections.abc import Callable, Mapping

import argcomplete
from argcomplete.completers import ChoicesCompleter, DirectoriesCompleter, FilesCompleter

from orchestrator.cli.clusters.arguments import add_cluster_name_argument
from orchestrator.cli.commands import Command, list_actions, list_subparsers
from orchestrator.cli.completion import names
from orchestrator.cli.show.output import OUTPUT_COMPLETIONS
from orchestrator.version import NEWEST_MINOR, OLDEST_MINOR

SHELLS = ("bash", "zsh", "fish")


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "shell", choices=SHELLS, help="for example, put `source <(podium completion bash)` in ~/.bashrc"
    )


def run(options: argparse.Namespace) -> int:
    print(argcomplete.shellcode(["podium"], use_defaults=False, shell=options.shell))
    return 0


def complete_command_line(
    commands: Mapping[str, Command], add_arguments: Callable[[Command, argparse.ArgumentParser], None]
) -> None:
    """Send the shell the completions of ``$COMP_LINE``, and exit. Only the commands on that line are imported."""
    words = os.environ.get("COMP_LINE", "").split()
    parser = argparse.ArgumentParser(prog="podium", allow_abbrev=False)
    parser.add_argument("--version", action="store_true", help="print the version")
    for flags in (("-n", "--namespace"), ("--context",), ("--kubeconfig",)):
        parser.add_argument(*flags, dest=f"leading_{flags[-1].removeprefix('--')}")
    add_cluster_name_argument(parser)
    subparsers = parser.add_subparsers(dest="command")
    for name, command in commands.items():
        command_parser = subparsers.add_parser(name, help=command.help, allow_abbrev=False)
        if name in words:
            add_arguments(command, command_parser)
    _attach_completers(parser)
    argcomplete.autocomplete(parser, always_complete_options=False, default_completer=ChoicesCompleter([]))


def _attach_completers(parser: argparse.ArgumentParser) -> None:
    for action in list_actions(parser):
        for subparser in list_subparsers(action):
            _attach_completers(subparser)
        if not action.choices and (completer := _choose_completer(action)):
            action.completer = completer  # type: ignore[attr-defined]
        if action.dest == "cluster":
            argcomplete.safe_actions.add(
                type(action)
            )  # argcomplete otherwise skips the action that selects the cluster.


def _choose_completer(action: argparse.Action) -> object:
    destination = action.dest.removeprefix("leading_")
    if destination in names.COMPLETERS:
        return names.COMPLETERS[destination]
    if destination == "output" and action.metavar == "FORM":
        return ChoicesCompleter(OUTPUT_COMPLETIONS)
    if destination == "kubernetes_version":
        return ChoicesCompleter([f"1.{minor}" for minor in range(OLDEST_MINOR, NEWEST_MINOR + 1)])
    if action.metavar == "DIR" or destination == "data_dir":
        return DirectoriesCompleter()
    is_path = getattr(action.type, "__name__", "") == "Path" or action.metavar in ("FILE", "PATH")
    return FilesCompleter() if is_path or destination == "kubeconfig" else None
