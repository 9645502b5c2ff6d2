"""Tables of command lines, which run on the objects of ``tests/cli/comparison/objects.py``.

A row is ``CODE LINE => EXPECTATION => ...``. An expectation is a regular expression for the output and the error
messages. With ``!`` before it, the expression must not match. ``changed: KEYS`` lists the changed objects, of which a
row has none by default. ``LINE && LINE`` runs several lines, of which all but the last must succeed.
"""

import re
import shlex

import pytest

from tests.cli.comparison.outcomes import run_in_process


def parametrize_rows(table):
    rows = table.replace("\n    ", " ").strip().splitlines()
    return pytest.mark.parametrize("row", rows, ids=[row.split(" => ")[0] for row in rows])


def check_row(site, row):
    lines, *expectations = row.split(" => ")
    expected_code, _, lines = lines.partition(" ")
    try:
        with site.around_command():
            results = [run_in_process(site, shlex.split(line)) for line in lines.split(" && ")]
    finally:
        changed = sorted(site.take_changes())
    text = "".join(results[-1][1:])
    assert [code for code, _, _ in results] == [0] * (len(results) - 1) + [int(expected_code)], results
    assert changed == next((entry.split()[1:] for entry in expectations if entry.startswith("changed:")), [])
    for entry in expectations:
        if not entry.startswith("changed:"):
            assert bool(re.search(entry.removeprefix("!"), text, re.MULTILINE)) != entry.startswith("!"), (entry, text)
