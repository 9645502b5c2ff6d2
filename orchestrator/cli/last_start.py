"""The options with which a cluster was last started, so that ``podium up`` without any starts the same cluster."""

from __future__ import annotations

import argparse
import json
import shlex
from pathlib import Path
from typing import Any

FILE = "options.json"
OPTIONS = ("nodes", "runtime", "listen", "tls_san", "store", "place", "config")

Given = dict[str, Any]
"""The values of ``OPTIONS`` that were on a command line."""


def given(options: argparse.Namespace) -> Given:
    found = {name: value for name in OPTIONS if (value := getattr(options, name)) is not None}
    return found | {"config": str(options.config.absolute())} if options.config else found


def write(data_dir: Path, options: Given) -> None:
    draft = (data_dir / FILE).with_suffix(".tmp")
    draft.write_text(json.dumps(options))
    draft.replace(data_dir / FILE)


def read(data_dir: Path) -> Given:
    """Empty for a new cluster, and for one that an earlier release has started."""
    try:
        found = json.loads((data_dir / FILE).read_bytes())
    except (OSError, ValueError):
        return {}
    return {name: found[name] for name in OPTIONS if name in found} if isinstance(found, dict) else {}


def repeated(options: argparse.Namespace, last: Given, data_dir: Path) -> argparse.Namespace:
    paths = {"data_dir": data_dir, "config": Path(last["config"]) if "config" in last else None}
    return argparse.Namespace(**vars(options) | last | paths)


def command_line(options: Given) -> str:
    words = [
        word
        for name, value in options.items()
        for one in (value if isinstance(value, list) else [value])
        for word in (f"--{name.replace('_', '-')}", str(one))
    ]
    return shlex.join(words)
