"""Report incompatible changes of the public API. With --add, also add the new entries to the list."""

from __future__ import annotations

import argparse
import sys

from tools.public_api.listing import ADVICE, add_entries, collect_entries, find_incompatibilities, read_entries

parser = argparse.ArgumentParser(prog="python -m tools.public_api", description=__doc__)
parser.add_argument("--add", action="store_true", help="add the new entries to the list; no entry is removed")
options = parser.parse_args()

released = read_entries()
current = collect_entries(released)
if incompatibilities := find_incompatibilities(released, current):
    sys.exit("\n".join([*incompatibilities, ADVICE]))
if options.add:
    add_entries(released, current)
print(f"{len(released)} entries hold; {len(current - released)} new entries {'added' if options.add else 'not listed'}")
