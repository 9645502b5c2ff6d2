"""Each Python block in the manuals of embedding, testing and controllers is part of an example that CI runs."""

import re
import textwrap
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
PAGES = (
    *(f"guides/{name}.md" for name in ("embedding", "faults", "history", "simulation", "write-a-controller")),
    *(f"guides/{name}.md" for name in ("pytest", "real-containers", "switch")),
    "development/add-a-controller.md",
)
FILES = [
    *ROOT.glob("examples/embedding/*.py"),
    *ROOT.glob("examples/jobs/*.py"),
    *ROOT.glob("examples/controllers/*.py"),
    *ROOT.glob("examples/hosted/*.py"),
    *ROOT.glob("examples/operators/*.py"),
    ROOT / "orchestrator/controllers/accounts/serviceaccount.py",
    ROOT / "orchestrator/controllers/registry.py",
    ROOT / "orchestrator/apiserver/authorization/components.py",
    ROOT / "tests/controllers/test_namespaces.py",
]


def read_code_blocks(page: str) -> list[str]:
    return re.findall(r"```python\n(.*?)```", (ROOT / "docs" / page).read_text(), re.DOTALL)


def normalize_comment(line: str) -> str:
    """The line with two spaces before a comment, however it was aligned."""
    return re.sub(r" {2,}#", "  #", line)


def split_paragraphs(text: str) -> list[str]:
    """The parts between empty lines, each without its indentation."""
    return [textwrap.dedent(paragraph).strip("\n") for paragraph in re.split(r"\n\s*\n", text) if paragraph.strip()]


def contains_lines(text: str, paragraph: str) -> bool:
    """Whether ``text`` has the lines of ``paragraph`` in sequence, with any indentation."""
    lines, wanted = (
        [normalize_comment(line) for line in text.splitlines()],
        [normalize_comment(line) for line in paragraph.splitlines()],
    )
    for first in range(len(lines) - len(wanted) + 1):
        if textwrap.dedent("\n".join(lines[first : first + len(wanted)])) == "\n".join(wanted):
            return True
    return False


CASES = [(page, number) for page in PAGES for number in range(len(read_code_blocks(page)))]


@pytest.mark.parametrize(("page", "number"), CASES)
def test_each_code_block_is_part_of_a_tested_example(page: str, number: int) -> None:
    block = read_code_blocks(page)[number]
    texts = {path.name: path.read_text() for path in FILES}
    missing = [
        [paragraph for paragraph in split_paragraphs(block) if not contains_lines(text, paragraph)]
        for text in texts.values()
    ]
    closest = min(missing, key=len)
    assert not closest, f"docs/{page}, block {number + 1}: in no file of examples:\n{closest[0]}"


def test_the_examples_run_with_the_manifest_that_the_pages_name() -> None:
    assert (ROOT / "examples/embedding/web.yaml").read_text() == (ROOT / "examples/web.yaml").read_text()


def test_the_pages_have_code_blocks() -> None:
    assert len(CASES) >= 8
