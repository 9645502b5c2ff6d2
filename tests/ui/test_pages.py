import hashlib
import re
from pathlib import Path

from orchestrator.ui import pages

WEB = Path(pages.__file__).with_name("web")


def test_a_place_within_the_page_gets_its_frame() -> None:
    index = pages.load_static_file("/ui/")
    assert index is not None
    assert index.body.startswith(b"<!doctype html>")
    assert not index.immutable
    assert pages.load_static_file("/ui/object/apps/v1/deployments/default/web") == index


def test_files_are_served_by_their_names_alone() -> None:
    script = next(name for name in pages.list_site_files() if name.startswith("assets/") and name.endswith(".js"))
    served = pages.load_static_file(f"/ui/{script}")
    assert served is not None
    assert (served.type, served.immutable) == ("text/javascript; charset=utf-8", True)
    assert pages.load_static_file("/ui/assets/missing.js") is None
    index = pages.load_static_file("/ui/")
    for path in ("/ui/../pages.py", "/ui/..%2fpages.py", "/ui//etc/passwd", "/ui/source.sha256"):
        assert pages.load_static_file(path) == index


def test_the_frame_has_no_inline_script_and_asks_nobody_else() -> None:
    index = pages.load_static_file("/ui/")
    assert index is not None
    text = index.body.decode()
    assert re.findall(r"<script[^>]*>([^<]+)</script>", text) == []
    assert not re.search(r"""(src|href)=["'](https?:)?//""", text)


def test_the_committed_build_is_that_of_the_source() -> None:
    """If this test fails, run ``make ui`` to build the page again."""
    hashed = hashlib.sha256()
    names = [path.relative_to(WEB).as_posix() for path in WEB.rglob("*") if path.is_file()]
    wanted = re.compile(r"^(src|public)/.*\.\w+$|^(index\.html|package-lock\.json)$")
    for name in sorted(name for name in names if wanted.match(name)):
        hashed.update(f"{name}\n".encode() + (WEB / name).read_bytes())
    assert (pages.SITE_DIR / "source.sha256").read_text().strip() == hashed.hexdigest()
