"""``podium version``: the version of the command, and of the server if it runs."""

from __future__ import annotations

import argparse
from pathlib import Path

from orchestrator.daemon import datadir
from orchestrator.version import __version__


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--data-dir",
        type=Path,
        default=datadir.default_data_dir(),
        help="data directory of the cluster (default ~/.podium)",
    )


def run(options: argparse.Namespace) -> int:
    print(f"podium {__version__}")
    record = next(iter(datadir.inspect_data_dir(options.data_dir).find_running_daemons().values()), None)
    print(f"server {record.version} · {record.url} · pid {record.pid}" if record else "server: not running")
    return 0
