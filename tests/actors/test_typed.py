"""Strict mypy accepts correct use of the API and reports exactly the marked mistakes."""

import re
from collections import Counter
from pathlib import Path

import pytest
from mypy import api

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
HERE = Path(__file__).parent / "typed"
ERROR = re.compile(r"^.*?:(\d+): error: .*\[([a-z-]+)\]$", re.MULTILINE)


def collect_mypy_errors(path: Path) -> Counter[tuple[int, str]]:
    """Line and code of each error that mypy reports with the project's settings."""
    arguments = ["--config-file", str(ROOT / "pyproject.toml"), "--no-error-summary", str(path)]
    report, stderr, _ = api.run(arguments)
    assert not stderr, stderr
    return Counter((int(line), code) for line, code in ERROR.findall(report))


def read_expected_errors(path: Path) -> Counter[tuple[int, str]]:
    lines = enumerate(path.read_text().splitlines(), 1)
    return Counter((number, code) for number, line in lines for code in line.partition("# refused: ")[2].split())


def test_right_code_is_accepted(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(ROOT)
    assert collect_mypy_errors(HERE / "accepted.py") == Counter()


def test_wrong_lines_are_refused_and_no_others(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(ROOT)
    expected = read_expected_errors(HERE / "refused.py")
    assert len(expected) >= 15, "the marks were not read"
    assert collect_mypy_errors(HERE / "refused.py") == expected
