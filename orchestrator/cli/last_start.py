"""The options with which a cluster was last started, so that ``podium up`` without any starts the same cluster."""

from __future__ import annotations

import argparse
import json
import shlex
from pathlib import Path
from typing import Any

from orchestrator.pki.certificates import write_private_file

FILE = "options.json"
OPTIONS = ("nodes", "runtime", "listen", "tls_san", "store", "place", "config", "manifests")

StartOptions = dict[str, Any]
"""The values of ``OPTIONS`` that were on a command line."""


def extract_start_options(options: argparse.Namespace) -> StartOptions:
    values = {name: value for name in OPTIONS if (value := getattr(options, name)) is not None}
    if options.manifests:
        values["manifests"] = [str(Path(path).expanduser().absolute()) for path in options.manifests]
    return values | {"config": str(options.config.absolute())} if options.config else values


def save_start_options(data_dir: Path, options: StartOptions) -> None:
    """Store the options. A configuration file in ``data_dir`` gets a relative path, which survives a move."""
    if "config" in options and Path(options["config"]).is_relative_to(data_dir):
        options = options | {"config": str(Path(options["config"]).relative_to(data_dir))}
    if options != load_start_options(data_dir) or not (data_dir / FILE).exists():
        write_private_file(data_dir / FILE, json.dumps(options).encode(), mode=0o644)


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
    return argparse.Namespace(**vars(options) | last | paths)


def format_command_line(options: StartOptions) -> str:
    arguments = [
        argument
        for name, value in options.items()
        for item in (value if isinstance(value, list) else [value])
        for argument in (f"--{name.replace('_', '-')}", str(item))
    ]
    return shlex.join(arguments)
