import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.reads.paging import PagePosition, decode_continue_token, encode_continue_token


def test_a_token_says_where_to_go_on() -> None:
    token = encode_continue_token(7, "core/pods/a/x", "core/pods/")
    assert decode_continue_token(token, "core/pods/") == PagePosition(7, "core/pods/a/x")


@pytest.mark.parametrize("text", ["nonsense", "", "e30", "eyJ2IjogIngifQ"])
def test_a_token_that_is_none_is_a_bad_request(text: str) -> None:
    with pytest.raises(StatusError) as refused:
        decode_continue_token(text, "core/pods/")
    assert refused.value.code == 400
