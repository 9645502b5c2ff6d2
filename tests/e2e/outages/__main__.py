"""Runs a cell in new namespaces."""

import os
import sys
from pathlib import Path

from tests.e2e.outages.sandbox import UNSHARE

if sys.argv[1] == "--inside":
    from tests.e2e.outages.table import run_cell

    cell, folder, kubectl = sys.argv[2:]
    run_cell(cell, Path(folder), Path(kubectl))
else:
    os.execvp(UNSHARE[0], [*UNSHARE, sys.executable, "-m", "tests.e2e.outages", "--inside", *sys.argv[1:]])
