"""Regenerates the committed reference pages, builds the site, or serves it."""

import argparse
import sys
from functools import partial

from tools.docs.committed import write_pages
from tools.docs.site import run_zensical

ACTIONS = {
    "reference": write_pages,
    "build": partial(run_zensical, "build", "--strict"),
    "serve": partial(run_zensical, "serve"),
}

parser = argparse.ArgumentParser(prog="python -m tools.docs", description=__doc__)
parser.add_argument("action", choices=ACTIONS)
sys.exit(ACTIONS[parser.parse_args().action]())
