import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.streaming.logs import parse_log_options


@pytest.mark.parametrize(
    "query",
    [
        {"tailLines": "-1"},
        {"limitBytes": "0"},
        {"sinceSeconds": "0"},
        {"sinceSeconds": "5", "sinceTime": "2026-01-01T00:00:00Z"},
    ],
)
def test_invalid_log_options_are_refused(query):
    with pytest.raises(StatusError, match=next(iter(query))) as refused:
        parse_log_options(query, now=100.0)
    assert refused.value.code == 422


def test_the_smallest_valid_log_options_are_accepted():
    options = parse_log_options({"tailLines": "0", "limitBytes": "1", "sinceSeconds": "1"}, now=100.0)
    assert (options["tail_lines"], options["limit_bytes"], options["since"]) == (0, 1, 99.0)
