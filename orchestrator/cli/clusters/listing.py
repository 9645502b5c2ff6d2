"""``podium list``: the default cluster and the named clusters of this user."""

import argparse
import json
import os
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

from orchestrator.daemon import datadir, kubeconfig_files, named_clusters
from orchestrator.daemon.kubeconfig_editing import KubeconfigFileError, read_document
from orchestrator.daemon.kubeconfig_entries import index_section
from orchestrator.daemon.runtime_choice import read_last_runtime
from orchestrator.terminal.table import format_table

COLUMNS = ("name", "status", "runtime", "nodes", "server", "context")


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("-o", "--output", choices=("json", "name"), default="", help="print JSON, or only the names")


def run(options: argparse.Namespace) -> int:
    clusters = [describe_cluster(name, data_dir) for name, data_dir in named_clusters.list_clusters().items()]
    if options.output == "json":
        print(json.dumps(clusters, indent=2))
    elif options.output == "name":
        print("".join(f"{cluster['name']}\n" for cluster in clusters), end="")
    elif clusters:
        rows = [[str(cluster[column] or "-") for column in COLUMNS] for cluster in clusters]
        print("\n".join(format_table([[column.upper() for column in COLUMNS], *rows])))
    else:
        print("There are no clusters; `podium up` or `podium up NAME` creates one.", file=sys.stderr)
    return 0


def describe_cluster(name: str, data_dir: Path) -> dict[str, Any]:
    contents = datadir.inspect_data_dir(data_dir)
    records = list(contents.find_running_daemons().values())
    server, context = _find_server_and_context(data_dir)
    description = {
        "name": name,
        "status": _describe_status(contents, records),
        "runtime": records[0].runtime
        if records
        else next(filter(None, map(read_last_runtime, contents.daemon_dirs)), ""),
        "nodes": sum(record.nodes for record in records),
        "server": records[0].url if records else server,
        "context": context,
        "dataDir": str(data_dir),
    }
    if contents.kind is datadir.DataDirKind.CONTAINER:
        from orchestrator.cli.container.commands import describe_container_cluster

        return description | describe_container_cluster(data_dir)
    return description


def _describe_status(contents: datadir.DataDirContents, records: list[datadir.DaemonRecord]) -> str:
    if not records:
        return "starting" if any(map(datadir.read_process_id, contents.daemon_dirs)) else "stopped"
    if any(record.stopping for record in records):
        return "stopping"
    return "degraded" if any(record.degradations for record in records) else "running"


def _find_server_and_context(data_dir: Path) -> tuple[str, str]:
    """The URL of the cluster, and the name of its context in the files that kubectl reads. Either may be ""."""
    server = ""
    with suppress(KubeconfigFileError):
        entries = kubeconfig_files.load_entries(data_dir)
        server = next((cluster["server"] for cluster in index_section(entries.current, "clusters").values()), "")
        for path in kubeconfig_files.list_user_kubeconfigs(os.environ):
            for context in entries.find(read_document(path)).contexts:
                return server, context
    return server, ""
