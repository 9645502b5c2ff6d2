"""The hooks that MkDocs calls for each page. They insert the generated reference and resolve links into the source."""

from __future__ import annotations

import logging
import re
from pathlib import Path

from mkdocs.structure.pages import Page

from tools.docs import api, commands, gates, settings

ROOT = Path(__file__).parents[2]
GENERATORS = {
    "commands": commands.render_commands,
    "settings": settings.render_settings,
    "feature-gates": gates.render_gates,
    "python-api": lambda: api.render_page(api.CLUSTER_PACKAGES),
    "actors-api": lambda: api.render_page(api.ACTOR_PACKAGES),
}
log = logging.getLogger("mkdocs.hooks.podium")


def on_page_markdown(markdown: str, page: Page, **_: object) -> str:
    markdown = replace_source_links(markdown, ROOT / "docs" / page.file.src_uri)
    return re.sub(r"^<!-- generated: (\S+) -->$", lambda match: GENERATORS[match[1]](), markdown, flags=re.MULTILINE)


def replace_source_links(markdown: str, page_path: Path) -> str:
    """Replace each link to a file outside ``docs/`` with the file's path, because the site contains only ``docs/``.

    A link to a missing file logs a warning, which fails a strict build.
    """

    def replace_link(link: re.Match[str]) -> str:
        text, target = link["text"], (page_path.parent / link["path"]).resolve()
        if target.is_relative_to(ROOT / "docs"):
            return link[0]
        if not target.exists() or not target.is_relative_to(ROOT):
            log.warning("%s links to %s, which is not in the source tree", page_path.name, link["path"])
            return text
        path = target.relative_to(ROOT).as_posix()
        return f"`{path}`" if path.endswith(text) else f"{text} (`{path}`)"

    return re.sub(r"\[(?P<text>[^\[\]]+)\]\((?P<path>\.\./[^)#]+)[^)]*\)", replace_link, markdown)
