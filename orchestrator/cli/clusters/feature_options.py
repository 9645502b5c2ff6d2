"""The options of ``podium up`` and ``podium test`` that select the Kubernetes version, feature gates and APIs."""

import argparse
from collections.abc import Mapping
from typing import Any

from orchestrator.version import DEFAULT_MINOR, NEWEST_MINOR, OLDEST_MINOR

FLAGS_BY_OPTION = {
    "kubernetes_version": "emulated-version",
    "feature_gates": "feature-gates",
    "runtime_config": "runtime-config",
}
"""The flag of kube-apiserver that each option sets."""


def add_feature_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--kubernetes-version",
        metavar="1.N",
        help=f"serve the API of Kubernetes 1.{OLDEST_MINOR} to 1.{NEWEST_MINOR} (default: 1.{DEFAULT_MINOR})",
    )
    parser.add_argument(
        "--feature-gates", action="append", metavar="NAME=BOOL,...", help="turn feature gates of Kubernetes on or off"
    )
    parser.add_argument(
        "--runtime-config",
        action="append",
        metavar="API=BOOL,...",
        help="turn APIs on or off, as in resource.k8s.io/v1beta2=true",
    )


def collect_flags(options: argparse.Namespace, flags_by_option: Mapping[str, str]) -> dict[str, str]:
    """The flags of kube-apiserver for the given options. The values of a repeated option are joined by commas."""
    values = {flag: getattr(options, name, None) for name, flag in flags_by_option.items()}
    return {flag: ",".join(value) if isinstance(value, list) else value for flag, value in values.items() if value}


def check_flags(flags: dict[str, Any], given: Mapping[str, str]) -> dict[str, Any]:
    """Validate the flags of kube-apiserver, of which ``given`` came from options. Raises ``ConfigError``."""
    from pathlib import Path

    from orchestrator.apiserver.flags import FlagError, check_cluster_flags
    from orchestrator.cluster.errors import ConfigError

    try:
        return check_cluster_flags(flags, Path())
    except FlagError as error:
        option = "kubernetes-version" if error.flag == "emulated-version" else error.flag
        raise ConfigError(f"--{option}" if error.flag in given else f"apiserver.{error.flag}", str(error)) from error


def list_feature_warnings(flags: Mapping[str, Any]) -> tuple[str, ...]:
    """Sentences about the features that valid flags request and that Podium lacks."""
    if not flags:
        return ()
    from orchestrator.apiserver.flags import read_features

    return read_features(flags).warnings
