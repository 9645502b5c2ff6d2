import gzip
import zlib

import pytest

from orchestrator.apiserver.streaming.links import LinkRewriter

PREFIX = "/api/v1/namespaces/n/pods/p/proxy"
REWRITER = LinkRewriter(PREFIX, "10.0.0.1:8080", "127.0.0.1:6443")


@pytest.mark.parametrize(
    ("url", "link"),
    [
        ("/a?b=c#d", f"{PREFIX}/a?b=c#d"),
        ("http://10.0.0.1:8080/a/", f"{PREFIX}/a/"),
        ("https://127.0.0.1:6443/a", f"https://127.0.0.1:6443{PREFIX}/a"),
        (f"{PREFIX}/a", f"{PREFIX}/a"),
        ("a/b", "a/b"),
        ("http://example.com/a", "http://example.com/a"),
        ("mailto:a@example.com", "mailto:a@example.com"),
        ("http://[broken/", "http://[broken/"),
    ],
)
def test_a_link_to_the_backend_leads_through_the_proxy(url: str, link: str) -> None:
    assert REWRITER.rewrite_url(url) == link


def test_only_urls_in_html_change() -> None:
    page = """<!DOCTYPE html>
<a class=x HREF='/a?b=1&amp;c=2'>/a</a> <a href=/b>b</a><img src="/i.png"/><p title="/t">
<!-- <a href="/c"> --><script>"<a href='/d'>"</script><a href="e">é</a> <b"""
    changed = f"""<!DOCTYPE html>
<a class=x HREF='{PREFIX}/a?b=1&amp;c=2'>/a</a> <a href={PREFIX}/b>b</a><img src="{PREFIX}/i.png"/><p title="/t">
<!-- <a href="/c"> --><script>"<a href='/d'>"</script><a href="e">é</a> <b"""
    assert REWRITER.rewrite_body(page.encode(), "") == changed.encode()


def test_a_compressed_page_stays_compressed() -> None:
    page, changed = b'<a href="/a">', f'<a href="{PREFIX}/a">'.encode()
    assert gzip.decompress(REWRITER.rewrite_body(gzip.compress(page), "gzip")) == changed
    assert zlib.decompress(REWRITER.rewrite_body(zlib.compress(page), "deflate")) == changed
    assert REWRITER.rewrite_body(page, "br") == page
    assert REWRITER.rewrite_body(page, "gzip") == page
