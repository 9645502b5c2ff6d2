"""The generated reference covers the released API, and links into the source tree are checked."""

from pathlib import Path

import pytest

from tools.docs import api, commands, hooks, settings
from tools.public_api.listing import read_entries

pytestmark = pytest.mark.slow


def list_released(kind):
    return [entry.split()[1:] for entry in read_entries() if entry.startswith(f"{kind} ")]


def test_each_released_command_has_a_section():
    page = commands.render_commands()
    assert [words for words in list_released("command") if f"### podium {words[0]}\n" not in page] == []
    assert "### podium store snapshot save\n" in page


def test_each_released_setting_is_listed():
    page = settings.render_settings()
    keys = [words[0].rpartition(".")[2] for words in list_released("setting")]
    assert [key for key in keys if f"## {key}\n" not in page and f"`{key}`" not in page] == []


def test_the_cluster_is_documented_with_its_inherited_methods():
    section = api.render_page(api.CLUSTER_PACKAGES).partition("### Cluster\n")[2].partition("\n### ")[0]
    assert [
        text for text in ("runtime: str = 'simulated'", "`async apply(", "`async advance(") if text not in section
    ] == []


def test_a_link_into_the_source_becomes_a_path_and_a_broken_link_warns(caplog):
    page = Path(hooks.ROOT, "docs/guides/page.md")
    markdown = "[the license](../../LICENSE), [start](../index.md)"
    assert hooks.replace_source_links(markdown, page) == "the license (`LICENSE`), [start](../index.md)"
    assert not caplog.records
    hooks.replace_source_links("[gone](../../missing.py)", page)
    assert "missing.py" in caplog.text
