"""``podium doctor``: checks this machine and a cluster, and prints a remedy for each finding.

``findings`` defines the result of a check. ``machine``, ``cluster``, ``objects`` and ``container`` have the checks,
which change nothing. ``pod_network`` runs ``pod_probe`` in temporary pods.
"""

import argparse
import json
from collections import Counter

from orchestrator.cli.clusters.arguments import add_data_dir_arguments
from orchestrator.cli.container.detection import needs_container
from orchestrator.cli.doctor.cluster import check_cluster
from orchestrator.cli.doctor.container import check_container_cluster
from orchestrator.cli.doctor.findings import Severity
from orchestrator.cli.doctor.machine import check_client, check_machine
from orchestrator.cli.hints import adapt_quoted_commands
from orchestrator.cli.status_view import format_count
from orchestrator.daemon import datadir

SEVERITY_WIDTH = 9


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = "The exit code is 1 if there is an error. Warnings do not change the exit code."
    add_data_dir_arguments(parser, default=datadir.default_data_dir(), positional=True)
    parser.add_argument("-o", "--output", choices=("json",), default="", help="print the findings as JSON")


def run(options: argparse.Namespace) -> int:
    data_dir = options.data_dir.expanduser().absolute()
    if needs_container(data_dir):
        findings = [*check_client(data_dir), *check_container_cluster(data_dir)]
    else:
        findings = [*check_machine(data_dir), *check_cluster(data_dir)]
    counts = Counter(finding.severity for finding in findings)
    if options.output == "json":
        print(json.dumps([finding._asdict() for finding in findings], indent=2))
    else:
        for finding in findings:
            print(f"{finding.severity:<{SEVERITY_WIDTH}}{finding.subject}: {finding.message}")
            if finding.remedy:
                print(f"{'':<{SEVERITY_WIDTH}}Next: {adapt_quoted_commands(finding.remedy)}.")
        print(f"\n{format_count(counts[Severity.ERROR], 'error')}, {format_count(counts[Severity.WARNING], 'warning')}")
    return 1 if counts[Severity.ERROR] else 0
