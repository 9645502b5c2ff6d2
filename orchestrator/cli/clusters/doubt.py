"""Commands on a cluster's data use the cluster ``default``, while verbs and kubectl follow the current context.

If that context leads to another cluster of Podium, the user may mean either.
"""

import argparse
import os
import sys
from shlex import quote

from orchestrator.cli.errors import CommandError
from orchestrator.daemon import named_clusters

READING_ACTIONS = {
    "backup": ("create", "list"),
    "certificate": ("check",),
    "store": ("status", "check", "snapshot save", "member list"),
    "reset": (),
}
"""The commands on a cluster's data. All their other actions change it."""
FILE_ACTIONS = ("rotate", "snapshot status")
"""The actions of ``podium store`` that work only on the file in their argument."""


def check_default_cluster(options: argparse.Namespace) -> None:
    """In such a doubt, say which cluster a command reads. Raises ``CommandError`` if it would change data."""
    if options.command not in READING_ACTIONS:
        return
    action = " ".join(filter(None, (getattr(options, name, None) for name in ("word", "action"))))
    is_selected = any(getattr(options, name, None) for name in ("data_dir_argument", "endpoint"))
    if is_selected or (options.command == "store" and action in FILE_ACTIONS):
        return
    command, default = f"podium {options.command} {action}".rstrip(), named_clusters.DEFAULT_NAME
    if not (other := find_other_current_cluster()):
        return
    if action not in READING_ACTIONS[options.command]:
        problem = f"the current context leads to another cluster than {default}, so nothing was changed"
        raise CommandError(f"{command}: {problem}; add `{other}` or `--cluster {default}`", code=2)
    print(f"{command}: using the cluster {default}; for that of the current context, add `{other}`", file=sys.stderr)


def find_other_current_cluster() -> str:
    """The option that selects the cluster of the current context; "" unless that is another cluster of Podium."""
    from orchestrator.daemon import kubeconfig_files

    files, default = kubeconfig_files.list_user_kubeconfigs(os.environ), named_clusters.get_data_dir("default")
    current = kubeconfig_files.find_current_context(default, files)
    if current.is_own or current.path is None:
        return ""
    for name, data_dir in named_clusters.list_clusters().items():
        if kubeconfig_files.find_current_context(data_dir, files).is_own:
            return f"--cluster {name}"
    if kubeconfig_files.is_in_data_dir(path := current.path.resolve()):
        return "" if path.is_relative_to(default.resolve()) else f"--data-dir {quote(str(path.parent))}"
    is_merged = current.has_cluster and current.name == named_clusters.DEFAULT_CONTEXT
    return "--data-dir DIR" if is_merged and named_clusters.holds_cluster(default) else ""
