from pathlib import Path

import pytest

from orchestrator.http.limits.table import LIMITS

PAGE = Path(__file__).parents[3] / "docs/reference/limits.md"
UNITS = {"KiB": 2**10, "MiB": 2**20}


def read_rows():
    """The rows of the manual's table that has a column for each protocol."""
    table = PAGE.read_text().partition("| limit | value | HTTP/1.1 | HTTP/2 |\n")[2].partition("\n\n")[0]
    return [[cell.strip() for cell in line.strip("|").split("|")] for line in table.splitlines()[1:]]


def test_the_manual_has_the_same_limits():
    assert [row[0] for row in read_rows()] == [limit.name for limit in LIMITS]


@pytest.mark.parametrize(("limit", "row"), list(zip(LIMITS, read_rows(), strict=False)))
def test_the_manual_names_the_value_and_the_refusals(limit, row):
    number, _, unit = row[1].partition(" ")
    assert int(number.replace(",", "")) * UNITS.get(unit, 1) == limit.value
    assert [cell.partition(" ")[0].rstrip(",;") for cell in row[2:]] == [
        str(refusal or "") for refusal in (limit.http1, limit.http2)
    ]
