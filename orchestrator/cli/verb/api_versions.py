"""``podium api-versions``: list the API versions that the server serves."""

import argparse

from orchestrator.cli.remote.discovery import list_group_versions
from orchestrator.cli.remote.session import CommandSession, add_cluster_arguments

arguments = add_cluster_arguments


def run(options: argparse.Namespace) -> int:
    with CommandSession.from_options(options) as session:
        groups = [entry for root in ("/api", "/apis") for entry in list_group_versions(session.connection.get(root))]
    print(*sorted(f"{group}/{version}".lstrip("/") for group, versions in groups for version in versions), sep="\n")
    return 0
