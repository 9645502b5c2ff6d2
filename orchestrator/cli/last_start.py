"""The options with which a cluster was last started, so that ``podium up`` without any starts the same cluster."""

from __future__ import annotations

import argparse
import json
import shlex
from pathlib import Path
from typing import Any

from orchestrator.cli.clusters.feature_options import FLAGS_BY_OPTION
from orchestrator.private_files import write_private_file

FILE = "options.json"
APISERVER_FLAGS_BY_OPTION = FLAGS_BY_OPTION | {
    "enable_admission_plugins": "enable-admission-plugins",
    "disable_admission_plugins": "disable-admission-plugins",
    "token_auth_file": "token-auth-file",
}
"""The options of ``podium up`` that set flags of kube-apiserver."""
OPTIONS = ("nodes", "runtime", "listen", "tls_san", "store", "place", "config", "manifests", *APISERVER_FLAGS_BY_OPTION)
PATH_OPTIONS = ("config", "token_auth_file")

StartOptions = dict[str, Any]
"""The values of ``OPTIONS`` that were on a command line."""


def extract_start_options(options: argparse.Namespace) -> StartOptions:
    values = {name: value for name in OPTIONS if (value := getattr(options, name)) is not None}
    if options.manifests:
        values["manifests"] = [str(Path(path).expanduser().absolute()) for path in options.manifests]
    return values | {"config": str(options.config.absolute())} if options.config else values


def save_start_options(data_dir: Path, options: StartOptions) -> None:
    """Store the options. A file in ``data_dir`` gets a relative path, which survives a move."""
    for name in PATH_OPTIONS:
        if name in options and Path(options[name]).is_relative_to(data_dir):
            options = options | {name: str(Path(options[name]).relative_to(data_dir))}
    if options != load_start_options(data_dir) or not (data_dir / FILE).exists():
        write_private_file(data_dir / FILE, json.dumps(options).encode())


def load_start_options(data_dir: Path) -> StartOptions:
    """Load the options of the last start. They are empty for a new cluster, and for a cluster that an earlier release
    has started."""
    try:
        stored = json.loads((data_dir / FILE).read_bytes())
    except (OSError, ValueError):
        return {}
    return {name: stored[name] for name in OPTIONS if name in stored} if isinstance(stored, dict) else {}


def are_options_damaged(data_dir: Path) -> bool:
    try:
        return not isinstance(json.loads((data_dir / FILE).read_bytes()), dict)
    except OSError:
        return False
    except ValueError:
        return True


def apply_last_options(options: argparse.Namespace, last: StartOptions, data_dir: Path) -> argparse.Namespace:
    paths = {"data_dir": data_dir, "config": data_dir / last["config"] if "config" in last else None}
    if "token_auth_file" in last:
        last = last | {"token_auth_file": str(data_dir / last["token_auth_file"])}
    return argparse.Namespace(**vars(options) | last | paths)


def format_command_line(options: StartOptions) -> str:
    arguments = [
        argument
        for name, value in options.items()
        for item in (value if isinstance(value, list) else [value])
        for argument in (f"--{name.replace('_', '-')}", str(item))
    ]
    return shlex.join(arguments)
