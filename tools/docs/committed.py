"""The generated pages that are committed, so that they can be read without building the site."""

from __future__ import annotations

from pathlib import Path

from tools.docs import commands, settings

REFERENCE = Path(__file__).parents[2] / "docs/reference"
RENDERERS = {"commands.md": commands.render_commands, "settings.md": settings.render_settings}
NOTICE = "<!-- Do not edit. `make reference` generates this page. -->"


def render_page(name: str) -> str:
    return f"{RENDERERS[name]()}\n\n{NOTICE}\n"


def write_pages() -> None:
    for name in RENDERERS:
        (REFERENCE / name).write_text(render_page(name), encoding="utf-8")
