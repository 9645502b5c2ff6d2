import pytest

from orchestrator.apiserver.streaming.markup import find_url_spans


@pytest.mark.parametrize(
    ("text", "found"),
    [
        ("<a href=/x>", ["/x"]),
        ("<A id = 'a>b' HREF = \"/x y\" title=z/>", ["/x y"]),
        ("<img src=/a usemap='#b' alt=/c><p cite=/d>", ["/a", "#b"]),
        ("1 < 2 <a href>text</a href=/x> <a href=/y>", ["/y"]),
        ("<!-- <a href=/x> --><!doctype html><?php <a href=/x>?><a href=/y>", ["/y"]),
        ("<script src=/x>'<a href=/y>'</SCRIPT><a href=/z>", ["/x", "/z"]),
        ("<a href='/x", []),
        ("<a href=", []),
        ("<a href=/x", ["/x"]),
        ("<script><a href=/x>", []),
    ],
)
def test_urls_are_found_in_start_tags_only(text: str, found: list[str]) -> None:
    assert [text[start:end] for start, end in find_url_spans(text)] == found


@pytest.mark.parametrize("unit", ["<", "<a ", "<!--", "<a x='", "<a x=", "<a\"'", "</a ", "<script>", "<a  =  ", " = "])
def test_no_document_takes_long(unit: str) -> None:
    assert list(find_url_spans("<a " + unit * 50_000)) == []
