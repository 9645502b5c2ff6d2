"""``podium uncordon``: mark nodes schedulable."""

from __future__ import annotations

import argparse

from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.verb.nodes.cordon import arguments as arguments
from orchestrator.cli.verb.nodes.cordon import select_node_names, set_unschedulable


def run(options: argparse.Namespace) -> int:
    with CommandSession.from_options(options) as session:
        for name in select_node_names(session, options):
            set_unschedulable(session, name, unschedulable=False)
    return 0
