"""The duration of a profile is bounded."""

import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.cluster.profiling.route import MAX_SECONDS, parse_seconds


def test_the_longest_duration_is_accepted():
    assert parse_seconds(str(MAX_SECONDS)) == MAX_SECONDS


@pytest.mark.parametrize("text", [str(MAX_SECONDS + 1), "0", "-1", "nan", "soon"])
def test_any_other_duration_is_rejected(text):
    with pytest.raises(StatusError, match="up to 120 seconds"):
        parse_seconds(text)
