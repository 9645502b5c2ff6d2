"""The generated pages that are committed, so that they can be read without building the site."""

from pathlib import Path

from tools.docs import commands, gates, settings

REFERENCE = Path(__file__).parents[2] / "docs/reference"
RENDERERS = {
    "commands.md": commands.render_commands,
    "settings.md": settings.render_settings,
    "feature-gates.md": gates.render_gates,
}
NOTICE = "<!-- Do not edit below this line. `make reference` generates the rest of the page. -->"


def render_page(name: str) -> str:
    """The text of the page up to its notice, and then the generated text."""
    introduction = (REFERENCE / name).read_text(encoding="utf-8").partition(NOTICE)[0]
    return f"{introduction}{NOTICE}\n\n{RENDERERS[name]()}\n"


def write_pages() -> None:
    for name in RENDERERS:
        (REFERENCE / name).write_text(render_page(name), encoding="utf-8")
