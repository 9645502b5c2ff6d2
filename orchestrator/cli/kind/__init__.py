"""``podium kind``: takes the commands of kind, and carries them out with named clusters on Docker.

In reading order:

- ``ownership`` (which clusters and names are this command's), ``create`` with ``preparation`` (makes a new cluster look
  like kind's), ``operations`` (the other commands), ``launcher`` (the program ``kind``), ``delegation`` (runs other
  commands of Podium)
- ``schema`` (reads kind's configuration file), ``translation`` (turns the file into Podium's settings) with ``plan``
  (the result), ``ports``, ``kubeadm`` and ``containerd`` (the patches), and ``tuning`` (what gets only a note)
- ``node/`` (the node image for the real kind, which shares the translation of kubeadm's settings)

As with kind, standard output has only the data that scripts read. All other text goes to standard error.
"""

import argparse
import os
from collections.abc import Callable
from contextlib import ExitStack, redirect_stderr
from itertools import islice
from pathlib import Path

from orchestrator.cli.errors import CommandError
from orchestrator.cli.kind import create, launcher, operations

Operation = Callable[[argparse.Namespace], None]
KUBECONFIG_HELP = "use this file instead of $KUBECONFIG or ~/.kube/config"
GROUPS = ("create", "delete", "get", "export", "load")
VALUE_FLAGS = ("-n", "--name", "--kubeconfig", "--config", "--image", "--wait", "--nodes", "-v", "--verbosity")


def arguments(parser: argparse.ArgumentParser) -> None:
    _add_common_arguments(parser)
    parser.add_argument("--version", action="store_true", help="print the version")
    parser.set_defaults(operation=None, reorder_arguments=move_flags_behind_command)
    verbs = parser.add_subparsers(dest="verb", metavar="COMMAND")

    def add_group(verb: str, text: str) -> argparse._SubParsersAction[argparse.ArgumentParser]:
        group = verbs.add_parser(verb, help=text, description=text, allow_abbrev=False)
        _add_common_arguments(group)
        return group.add_subparsers(dest="noun", required=True)

    nouns = add_group("create", "create a cluster")
    command = _add_command(nouns, "cluster", create.create_cluster, "create a cluster", "--name", "--kubeconfig")
    command.add_argument("--config", metavar="FILE", help="a kind configuration file, or - for standard input")
    command.add_argument("--image", default="", help="a node image, whose tag selects the Kubernetes version")
    command.add_argument("--wait", default="0s", metavar="DURATION", help="wait this long for the nodes to be ready")
    _add_switch(command, "--retain", text="keep the cluster's files if it does not start")

    nouns = add_group("delete", "delete clusters that this command has created")
    _add_command(nouns, "cluster", operations.delete_cluster, "delete a cluster", "--name", "--kubeconfig")
    command = _add_command(nouns, "clusters", operations.delete_clusters, "delete several clusters", "--kubeconfig")
    command.add_argument("names", nargs="*", metavar="NAME", help="the clusters to delete")
    command.add_argument("-A", "--all", action="store_true", help="delete all clusters that this command has created")

    nouns = add_group("get", "print clusters, nodes or a kubeconfig")
    _add_command(nouns, "clusters", operations.print_clusters, "list the clusters that this command has created")
    command = _add_command(nouns, "nodes", operations.print_nodes, "list the nodes of a cluster", "--name")
    _add_switch(command, "-A", "--all-clusters", text="list the nodes of all clusters")
    _add_command(nouns, "kubeconfig", operations.print_kubeconfig, "print the kubeconfig", "--name", "--internal")

    nouns = add_group("export", "write a kubeconfig or logs")
    shared = "--name", "--kubeconfig", "--internal"
    _add_command(nouns, "kubeconfig", operations.export_kubeconfig, "add the cluster to your kubeconfig", *shared)
    command = _add_command(nouns, "logs", operations.export_logs, "write objects and logs to a folder", "--name")
    command.add_argument("folder", nargs="?", metavar="DIR", help="default: a new temporary folder")

    nouns = add_group("load", "make images available to the nodes")
    shared_by_loads = "--name", "--nodes"
    command = _add_command(nouns, "docker-image", operations.load_images, "use images of Docker", *shared_by_loads)
    command.add_argument("images", nargs="+", metavar="IMAGE", help="images of the local engine")
    command = _add_command(nouns, "image-archive", operations.load_archives, "load image archives", *shared_by_loads)
    command.add_argument(
        "archives", nargs="+", type=Path, metavar="FILE", help="archives, as `docker save` writes them"
    )

    _add_command(verbs, "version", operations.print_version, "print the version")
    command = _add_command(verbs, "install", launcher.install_launcher, "write a program `kind` that runs this command")
    command.add_argument("folder", type=Path, metavar="DIR", help="a folder on the PATH")
    command.add_argument("--force", action="store_true", help="replace another program of that name in DIR")


def move_flags_behind_command(words: list[str]) -> list[str]:
    """kind takes the flags of a command before and between its words too, but argparse only behind them."""
    command: list[str] = []
    flags: list[str] = []
    remaining = iter(words)
    for word in remaining:
        if word == "--version":
            return words
        if word.startswith("-"):
            flags += [word, *islice(remaining, int(word in VALUE_FLAGS))]
            continue
        command.append(word)
        if len(command) == 2 or word not in GROUPS:
            break
    return [*command, *flags, *remaining]


def _add_command(
    commands: argparse._SubParsersAction[argparse.ArgumentParser],
    name: str,
    operation: Operation,
    text: str,
    *shared_options: str,
) -> argparse.ArgumentParser:
    parser = commands.add_parser(name, help=text, description=text, allow_abbrev=False)
    parser.set_defaults(operation=operation)
    _add_common_arguments(parser)
    if "--name" in shared_options:
        parser.add_argument("-n", "--name", help="the name of the cluster (default: $KIND_CLUSTER_NAME, or kind)")
    if "--kubeconfig" in shared_options:
        parser.add_argument("--kubeconfig", default="", metavar="FILE", help=KUBECONFIG_HELP)
    if "--internal" in shared_options:
        _add_switch(parser, "--internal", text="refused, because nodes are not containers")
    if "--nodes" in shared_options:
        text = "checked, but all nodes share their images"
        parser.add_argument("--nodes", action="append", default=[], metavar="NAME,...", help=text)
    return parser


def _add_common_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("-q", "--quiet", action="store_true", help="print nothing but errors to standard error")
    parser.add_argument("-v", "--verbosity", type=int, default=0, metavar="N", help="accepted, and has no effect")


def _add_switch(parser: argparse.ArgumentParser, *names: str, text: str) -> None:
    """Declare a switch that also takes Go's form ``--switch=false``."""
    parser.add_argument(*names, nargs="?", const=True, default=False, type=_parse_switch, metavar="BOOL", help=text)


def _parse_switch(text: str) -> bool:
    if text.lower() not in ("true", "t", "1", "false", "f", "0"):
        raise argparse.ArgumentTypeError(f"expected true or false, found {text!r}")
    return text.lower() in ("true", "t", "1")


def run(options: argparse.Namespace) -> int:
    if options.operation is None and not options.version:
        raise CommandError("podium kind: expected a command; `podium kind --help` lists the commands", code=2)
    with ExitStack() as stack:
        if options.quiet:
            stack.enter_context(redirect_stderr(stack.enter_context(Path(os.devnull).open("w"))))
        try:
            (operations.print_version if options.version else options.operation)(options)
        except CommandError as error:
            raise CommandError(f"ERROR: {error}") from error
    return 0
