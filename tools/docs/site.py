"""Builds the site with Zensical, from a copy of ``docs/`` that has the generated reference and no links to sources.

Zensical has no hooks that could change a page. It also treats the folder ``.cache`` beside its configuration as its
own, and empties it, so it must not run in the root of the repository.
"""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
from pathlib import Path

from tools.docs import api

ROOT = Path(__file__).parents[2]
PROJECT = ROOT / ".cache/docs"
GENERATORS = {
    "python-api": lambda: api.render_page(api.CLUSTER_PACKAGES),
    "actors-api": lambda: api.render_page(api.ACTOR_PACKAGES),
}
MARKER = re.compile(r"^<!-- generated: (\S+) -->$", re.MULTILINE)


def run_zensical(*arguments: str) -> int:
    """Prepare a new copy of the manual, run Zensical on it, and return the exit code."""
    shutil.rmtree(PROJECT, ignore_errors=True)
    shutil.copytree(ROOT / "docs", PROJECT / "docs")
    shutil.copy(ROOT / "mkdocs.yml", PROJECT)
    for page in ROOT.glob("docs/**/*.md"):
        markdown = replace_source_links(page.read_text(encoding="utf-8"), page)
        markdown = MARKER.sub(lambda match: GENERATORS[match[1]](), markdown)
        (PROJECT / page.relative_to(ROOT)).write_text(markdown, encoding="utf-8")
    return subprocess.call([sys.executable, "-m", "zensical", *arguments], cwd=PROJECT)


def replace_source_links(markdown: str, page_path: Path) -> str:
    """Replace each link to a file outside ``docs/`` with the file's path, because the site contains only ``docs/``.

    Raises FileNotFoundError for a link to a missing file.
    """

    def replace_link(link: re.Match[str]) -> str:
        text, target = link["text"], (page_path.parent / link["path"]).resolve()
        if target.is_relative_to(ROOT / "docs"):
            return link[0]
        if not target.exists() or not target.is_relative_to(ROOT):
            raise FileNotFoundError(f"{page_path.name} links to {link['path']}, which is not in the source tree")
        path = target.relative_to(ROOT).as_posix()
        return f"`{path}`" if path.endswith(text) else f"{text} (`{path}`)"

    return re.sub(r"\[(?P<text>[^\[\]]+)\]\((?P<path>\.\./[^)#]+)[^)]*\)", replace_link, markdown)
