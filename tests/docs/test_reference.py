"""The generated reference covers the released API and is current, and the site has every page."""

import re

import pytest

from tests.docs.pages import ROOT
from tools.docs import api, commands, committed, settings, site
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


@pytest.mark.parametrize("name", committed.RENDERERS)
def test_the_committed_page_is_current(name):
    page = (committed.REFERENCE / name).read_text(encoding="utf-8")
    assert page == committed.render_page(name), "run `make reference`"


def test_a_command_lists_its_own_and_its_shared_options():
    page = commands.render_commands()
    sections = dict(section.split("\n", 1) for section in page.split("### podium ")[1:])
    listed = {(command, flag) for command, text in sections.items() for flag in re.findall(r"--[\w-]+", text)}
    assert {("up", "--detach"), ("get", "--namespace"), ("store snapshot restore", "--bump-revision")} <= listed
    assert "| `-n, --namespace NAME` |" in page.partition("### ")[0]


def test_a_link_into_the_source_becomes_a_path_and_a_broken_link_fails():
    page = ROOT / "docs/guides/page.md"
    markdown = "[the license](../../LICENSE), [start](../index.md)"
    assert site.replace_source_links(markdown, page) == "the license (`LICENSE`), [start](../index.md)"
    with pytest.raises(FileNotFoundError, match=r"missing\.py"):
        site.replace_source_links("[gone](../../missing.py)", page)


def test_the_navigation_lists_every_page():
    listed = re.findall(r"[\w/-]+\.md$", (ROOT / "mkdocs.yml").read_text(), re.MULTILINE)
    assert sorted(listed) == sorted(path.relative_to(ROOT / "docs").as_posix() for path in ROOT.glob("docs/**/*.md"))
