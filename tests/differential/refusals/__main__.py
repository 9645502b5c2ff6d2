"""Records the cases on a new Kubernetes cluster that has one node, with the image busybox:e2e."""

import argparse
import asyncio
import json
from pathlib import Path

from tests.differential.refusals.play import RECORDING, play_on_cluster

if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kubeconfig", type=Path)
    outcomes = asyncio.run(play_on_cluster(parser.parse_args().kubeconfig))
    RECORDING.write_text(json.dumps(outcomes, indent=1) + "\n")
