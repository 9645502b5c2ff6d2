"""Parsing of JSON bodies, with duplicate keys."""

import random

import pytest

from orchestrator.api.codec.jsontext import BodyParseError, find_duplicate_keys, parse, parse_strict


def test_the_last_of_two_equal_keys_counts() -> None:
    assert parse(b'{"a": 1, "a": 2}') == {"a": 2}


def test_duplicates_are_named_with_their_path() -> None:
    body = (
        b'{"metadata": {"labels": {"a": "1", "a": "2"}}, "spec": {"ports": [{}, {"port": 1, "port": 2}]}, "spec": {}}'
    )
    assert parse_strict(body).duplicates == [
        'duplicate field "metadata.labels.a"',
        'duplicate field "spec.ports[1].port"',
        'duplicate field "spec"',
    ]


def test_a_text_without_duplicates_has_none() -> None:
    assert parse_strict(b'{"a": {"b": 1}, "c": {"b": 1}}') == ({"a": {"b": 1}, "c": {"b": 1}}, [])


def test_no_text_hides_a_duplicate() -> None:
    """Compares with a search through the whole text, for texts with colons and escapes in all places."""
    source = random.Random(3)
    strings = ('"a"', '"b:"', '":"', '"\\u003a"', '"\\u003A\\\\"', '"c\\":"', '"é"')

    def generate_json(depth: int) -> str:
        kind = source.randrange(4) if depth else 0
        if kind == 0:
            return source.choice((*strings, "1", "null", "1e3"))
        items = [generate_json(depth - 1) for _ in range(source.randrange(4))]
        if kind == 1:
            return f"[{','.join(items)}]"
        space = source.choice(("", " ", "\n"))
        return "{" + ", ".join(f"{source.choice(strings)}{space}:{space}{item}" for item in items) + "}"

    duplicate_count = 0
    for _ in range(3000):
        body = generate_json(4).encode()
        expected = find_duplicate_keys(body)
        assert parse_strict(body).duplicates == expected
        duplicate_count += bool(expected)
    assert duplicate_count > 100


def test_the_same_duplicate_is_reported_once() -> None:
    assert find_duplicate_keys(b'{"a": 1, "a": 2, "a": 3}') == ['duplicate field "a"']


@pytest.mark.parametrize("body", [b"", b"{", b"{'a': 1}", b'{"a": NaN}', b"\xff", b"[" * 5000])
def test_what_is_no_json_is_an_error_that_says_so(body: bytes) -> None:
    with pytest.raises(BodyParseError, match=r"^json: "):
        parse_strict(body)
