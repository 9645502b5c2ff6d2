"""The pages that guide through the source name only files and identifiers that exist."""

import re
from functools import cache
from pathlib import Path

import pytest

from orchestrator.apiserver.writes.write import Write

ROOT = Path(__file__).parents[2]
RECIPES = "docs/development/recipes.md"
PAGES = ["ARCHITECTURE.md", RECIPES, "docs/reference/glossary.md"]


def list_modules(*packages):
    return [path for package in packages for path in (ROOT / package).rglob("*.py")]


@cache
def read_source_words():
    return {word for path in list_modules("actors", "orchestrator") for word in re.findall(r"\w+", path.read_text())}


def read_code_spans(page):
    return re.findall(r"`([^`]+)`", (ROOT / page).read_text())


@pytest.mark.parametrize("page", PAGES)
def test_each_path_exists(page):
    known = "\n".join(f"{path}/" for path in list_modules("actors", "orchestrator", "tests"))
    paths = [span for span in read_code_spans(page) if re.fullmatch(r"[a-z_][a-z0-9_/]*(\.py|/)", span)]
    assert paths
    missing = [path for path in paths if not any((base / path).exists() for base in (ROOT, ROOT / "orchestrator"))]
    assert [path for path in missing if f"/{path}/" not in known] == []


@pytest.mark.slow
@pytest.mark.parametrize("page", PAGES)
def test_each_identifier_occurs_in_the_source(page):
    names = [span.partition("(")[0] for span in read_code_spans(page) if re.fullmatch(r"[\w.]+(\(.*\))?", span)]
    words = {word for name in names if not name.endswith(".py") and name[0] != "." for word in name.split(".")}
    stems = {part for path in list_modules("actors", "orchestrator") for part in path.with_suffix("").parts}
    assert words
    assert words - read_source_words() - stems == set()


def test_the_documented_members_of_write_exist():
    members = [re.match(r"write\.(\w+)", span) for span in read_code_spans(RECIPES)]
    names = {match[1] for match in members if match} - {"py"}
    assert "forbidden" in names
    assert [name for name in names if not hasattr(Write, name)] == []
