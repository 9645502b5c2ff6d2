"""``python -m orchestrator.daemon.joining``: what ``podium join --detach`` starts."""

import argparse
import sys
from pathlib import Path

from orchestrator.daemon.joining.process import run_joined_node

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--ready-fd", type=int)
parser.add_argument("--data-dir", type=Path, required=True)
options = parser.parse_args()
sys.exit(run_joined_node(options.data_dir, options.ready_fd))
