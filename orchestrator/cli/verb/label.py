"""``podium label``: set or remove labels."""

from __future__ import annotations

import argparse

from orchestrator.cli.verb import label_or_annotate
from orchestrator.cli.verb.label_or_annotate import arguments as arguments


def run(options: argparse.Namespace) -> int:
    return label_or_annotate.update_metadata_map(options, "labels", "labeled")
