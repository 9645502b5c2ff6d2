"""``podium kubeconfig``: print the cluster's kubeconfig, or merge it into kubectl's."""

from __future__ import annotations

import argparse
import os
from pathlib import Path
from typing import Any

import yaml

from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_podium_command
from orchestrator.daemon import datadir
from orchestrator.daemon.kubeconfig_files import record_copy
from orchestrator.pki.certificates import write_private_file

NAMED_SECTIONS = ("clusters", "users", "contexts")


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--data-dir",
        type=Path,
        default=datadir.default_data_dir(),
        help="data directory of the cluster (default ~/.podium)",
    )
    parser.add_argument(
        "--merge",
        action="store_true",
        help="add the cluster to $KUBECONFIG or ~/.kube/config and make it the current context",
    )


def run(options: argparse.Namespace) -> int:
    source: Path = options.data_dir / "kubeconfig"
    if not source.exists():
        raise CommandError(
            f"podium kubeconfig: there is no {source}; `{format_podium_command('up', options.data_dir)}` creates it"
        )
    if not options.merge:
        print(source.read_text(), end="")
        return 0
    target = Path((os.environ.get("KUBECONFIG") or "").split(os.pathsep)[0] or Path.home() / ".kube" / "config")
    podium_config = yaml.safe_load(source.read_bytes())
    user_config = (yaml.safe_load(target.read_bytes()) if target.exists() else None) or {}
    target.parent.mkdir(parents=True, exist_ok=True)
    merged_text = yaml.safe_dump(merge_kubeconfigs(user_config, podium_config), sort_keys=False)
    write_private_file(target.resolve(), merged_text.encode())  # A symbolic link stays a link.
    record_copy(options.data_dir, target)
    print(f"merged into {target} · current context {podium_config['current-context']}")
    return 0


def merge_kubeconfigs(user_config: dict[str, Any], podium_config: dict[str, Any]) -> dict[str, Any]:
    """Return ``user_config`` with the entries of ``podium_config`` added, or replaced where names match, and with the
    current context of ``podium_config``."""
    result: dict[str, Any] = {"apiVersion": "v1", "kind": "Config", **user_config}
    for name in NAMED_SECTIONS:
        added = {entry["name"] for entry in podium_config[name]}
        result[name] = [entry for entry in user_config.get(name) or [] if entry["name"] not in added] + podium_config[
            name
        ]
    result["current-context"] = podium_config["current-context"]
    return result
