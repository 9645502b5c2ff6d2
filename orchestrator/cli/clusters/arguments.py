"""The arguments that select a cluster of this machine: ``NAME``, ``--cluster NAME`` and ``--data-dir DIR``."""

import argparse
from pathlib import Path
from typing import Any

from orchestrator.daemon import named_clusters

CLUSTER_HELP = "a cluster of this machine, as `podium list` shows it"


def add_data_dir_arguments(
    parser: argparse.ArgumentParser, *, default: object = None, positional: bool = False, creates: bool = False
) -> None:
    """Declare the arguments that set ``options.data_dir``.

    ``positional`` also accepts the name without ``--cluster``. The name must exist, unless the command ``creates``
    a cluster.
    """
    parser.set_defaults(needs_cluster=not creates)
    parse_name = _parse_name if creates else _parse_existing_name
    selection: dict[str, Any] = {"action": _SelectDataDir, "default": argparse.SUPPRESS, "metavar": "NAME"}
    if positional:
        parser.add_argument(
            "cluster",
            nargs="?",
            type=parse_name,
            help="the name of the cluster (default: default)",
            **dict[str, Any](selection, default=None),
        )
    parser.add_argument("--cluster", type=parse_name, help=CLUSTER_HELP, **selection)
    help_text = "data directory of the cluster (default ~/.podium)"
    parser.add_argument("--data-dir", type=Path, action=_SelectDataDir, default=default, help=help_text)


def add_cluster_name_argument(parser: argparse._ActionsContainer) -> None:
    """Declare ``--cluster`` for a command that needs only the API. The option sets ``options.kubeconfig``."""
    parser.add_argument(
        "--cluster", type=_parse_existing_name, action=_SelectKubeconfig, metavar="NAME", help=CLUSTER_HELP
    )


class _SelectDataDir(argparse.Action):
    def __call__(
        self,
        parser: argparse.ArgumentParser,
        namespace: argparse.Namespace,
        value: Any,
        option_string: str | None = None,
    ) -> None:
        if value is None:
            return
        argument = option_string or "NAME"
        if (earlier := vars(namespace).setdefault("data_dir_argument", argument)) != argument:
            parser.error(f"{earlier} and {argument} both select a cluster; give only one of them")
        if isinstance(value, Path):
            namespace.data_dir = value
        else:
            namespace.cluster, namespace.data_dir = value, named_clusters.get_data_dir(value)


class _SelectKubeconfig(argparse.Action):
    def __call__(
        self,
        parser: argparse.ArgumentParser,
        namespace: argparse.Namespace,
        value: Any,
        option_string: str | None = None,
    ) -> None:
        if getattr(namespace, "kubeconfig", None) and not getattr(namespace, "cluster", None):
            parser.error("--kubeconfig and --cluster both select a cluster; give only one of them")
        namespace.cluster, namespace.kubeconfig = value, named_clusters.get_data_dir(value) / "kubeconfig"


def _parse_name(text: str) -> str:
    if not named_clusters.is_valid_name(text):
        raise argparse.ArgumentTypeError(
            f"expected a name of up to {named_clusters.MAX_NAME_LENGTH} lower-case letters, digits and inner hyphens, "
            f"other than member-N, found {text!r}"
        )
    return text


def _parse_existing_name(text: str) -> str:
    if _parse_name(text) != named_clusters.DEFAULT_NAME and not named_clusters.get_data_dir(text).exists():
        names = ", ".join(named_clusters.list_clusters())
        advice = f"the clusters are {names}" if names else f"`podium up {text}` creates it"
        raise argparse.ArgumentTypeError(f"there is no cluster named {text}; {advice}")
    return text
