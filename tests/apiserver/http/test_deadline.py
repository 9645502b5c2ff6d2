import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.http.deadline import parse_go_duration, parse_timeout


@pytest.mark.parametrize(
    ("text", "seconds"),
    [("", 60), ("0", 60), ("0s", 60), ("3m", 60), ("-5s", 60), ("1.5s", 1.5), ("250ms", 0.25), ("0m30s", 30)],
)
def test_a_client_may_shorten_the_timeout(text: str, seconds: float) -> None:
    assert parse_timeout(text) == seconds


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("invalid", 'invalid duration "invalid"'),
        ("3", 'missing unit in duration "3"'),
        ("3d", 'unknown unit "d" in duration "3d"'),
        ("-", 'invalid duration "-"'),
    ],
)
def test_other_texts_are_refused_in_the_words_of_go(text: str, why: str) -> None:
    with pytest.raises(StatusError) as refused:
        parse_timeout(text)
    assert refused.value.message == f"invalid timeout specified in the request URL - time: {why}"


def test_parts_add_up() -> None:
    assert parse_go_duration("-1h2m3.5s") == -3723.5
