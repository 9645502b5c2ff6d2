"""Builds the site with Zensical, from a copy of ``docs/`` that also has the changelog and the examples.

Zensical has no hooks that could change a page. It also treats the folder ``.cache`` beside its configuration as its
own, and empties it, so it must not run in the root of the repository.
"""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from tools.docs import examples

ROOT = Path(__file__).parents[2]
PROJECT = ROOT / ".cache/docs"
CHANGELOG = ROOT / "CHANGELOG.md"
LINK = re.compile(r"\[(?P<text>[^\[\]]+)\]\((?P<path>[\w./-]+)(?P<anchor>#[^)]*)?\)")


def run_zensical(*arguments: str) -> int:
    """Prepare a new copy of the manual, run Zensical on it, and return the exit code."""
    shutil.rmtree(PROJECT, ignore_errors=True)
    shutil.copytree(ROOT / "docs", PROJECT / "docs")
    shutil.copy(ROOT / "mkdocs.yml", PROJECT)
    examples.write_pages(ROOT / "examples", ROOT, PROJECT / "docs", read_page)
    for page in (CHANGELOG, *ROOT.glob("docs/**/*.md")):
        (PROJECT / "docs" / str(locate_on_site(page))).write_text(read_page(page), encoding="utf-8")
    environment = {**os.environ, "PYTHONPATH": str(ROOT)}
    return subprocess.call([sys.executable, "-m", "zensical", *arguments], cwd=PROJECT, env=environment)


def read_page(page: Path) -> str:
    return rewrite_links(page.read_text(encoding="utf-8"), page)


def locate_on_site(path: Path) -> Path | None:
    """The path that a file of the repository has below the site's ``docs/``, or None if the site lacks the file."""
    if path == CHANGELOG:
        return Path("changelog.md")
    if path.is_relative_to(ROOT / "examples"):
        return examples.locate_page(path).relative_to(ROOT)
    return path.relative_to(ROOT / "docs") if path.is_relative_to(ROOT / "docs") else None


def rewrite_links(markdown: str, page: Path) -> str:
    """Point each link at its target on the site. A link to a file that the site lacks becomes the file's path.

    Raises FileNotFoundError for a link to a missing file.
    """
    folder = Path(str(locate_on_site(page))).parent

    def rewrite_link(link: re.Match[str]) -> str:
        text, target = link["text"], Path(os.path.normpath(page.parent / link["path"]))
        if not target.exists() or not target.is_relative_to(ROOT):
            raise FileNotFoundError(f"{page.name} links to {link['path']}, which is not in the source tree")
        if location := locate_on_site(target):
            return f"[{text}]({os.path.relpath(location, folder)}{link['anchor'] or ''})"
        path = target.relative_to(ROOT).as_posix()
        return f"`{path}`" if path.endswith(text) else f"{text} (`{path}`)"

    return LINK.sub(rewrite_link, markdown)
