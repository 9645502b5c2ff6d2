"""Commands that messages suggest, so that they can be pasted into a shell."""

import os
import re
import shutil
import sys
from collections.abc import Sequence
from pathlib import Path
from shlex import join, quote

from orchestrator.cli.commands import VERBS
from orchestrator.cluster.host.directories import default_data_dir
from orchestrator.daemon import named_clusters

COMMANDS_WITH_NAME = ("up", "down", "status", "reset", "kubeconfig", "doctor")
"""The commands that take the name of a cluster as their argument. All other commands need ``--cluster``."""
SUGGESTED_COMMAND = re.compile(r"(?:^|(?<=`)|(?<=: )|(?<=; )|(?<=\. )|(?<=run ))(podium|kubectl) (?=([a-z-]+))")
REMEDY_BREAK = re.compile(r"""(`[^`]*`|"[^"]*"|(?<= )'[^']*')|(?<=\.) (?=[A-Z])| · |(?<=;) (?=then |or )""")
"""The space between two remedies. The group matches quoted text, which stays on one line."""
QUOTED_PODIUM = re.compile(r"`podium (?=[a-z])")


def find_program() -> str:
    """How the user runs Podium: by its name, or by the path that was typed if the ``PATH`` does not lead there."""
    path = sys.argv[0]
    if os.path.basename(path) != "podium":
        return "podium"
    on_path = shutil.which("podium")
    return "podium" if on_path and os.path.realpath(on_path) == os.path.realpath(path) else quote(path)


def adapt_quoted_commands(text: str) -> str:
    """Make the ``podium`` commands that ``text`` has in backticks work in the user's shell."""
    return QUOTED_PODIUM.sub(lambda _: f"`{find_program()} ", text)


def adapt_advice(text: str, cluster_options: Sequence[str] = ()) -> str:
    """Make the commands of a diagnosis work for this user, who may have no kubectl, or one for another cluster."""
    verbs = {verb.name for verb in VERBS}

    def adapt_command(match: re.Match[str]) -> str:
        if match[2] in verbs:
            return f"{find_program()} {join(cluster_options)}".rstrip() + " "
        return f"{find_program()} " if match[1] == "podium" else match[0]

    return SUGGESTED_COMMAND.sub(adapt_command, text)


def format_remedies(advice: str) -> str:
    """The lines that follow a cause: each sentence and each step of ``advice`` on a line of its own."""
    lines = REMEDY_BREAK.sub(lambda match: match[1] or "\n        ", advice)
    return f"  Next: {lines}"


def format_podium_command(arguments: str, data_dir: Path) -> str:
    """Format the ``podium`` command with ``arguments`` for the cluster in ``data_dir``."""
    default = default_data_dir().expanduser().absolute()
    directory = data_dir.expanduser().absolute()
    program = find_program()
    if name := named_clusters.get_cluster_name(directory):
        command, *options = arguments.split()
        is_positional = command in COMMANDS_WITH_NAME
        return (
            " ".join((program, command, name, *options)) if is_positional else f"{program} {arguments} --cluster {name}"
        )
    return (
        f"{program} {arguments}"
        if directory == default
        else f"{program} {arguments} --data-dir {quote(str(directory))}"
    )


def format_kubeconfig_export(kubeconfig: Path) -> str:
    """The command after which kubectl and ``format_podium_command`` talk to the cluster of a kubeconfig."""
    return f"export KUBECONFIG={quote(str(kubeconfig))}"
