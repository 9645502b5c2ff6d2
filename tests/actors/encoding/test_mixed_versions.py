"""This tree opens the stores of all releases, and works together with the last release."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from tests.actors.encoding.release_trees import (
    trees,  # noqa: F401
)
from tests.e2e.releases import RELEASES

pytestmark = pytest.mark.slow

PROGRAM = Path(__file__).with_name("mixed_versions.py")


def start(tree, *arguments, program=PROGRAM, **variables):
    environment = {**os.environ, "PYTHONPATH": str(tree), **variables}
    command, pipe = [sys.executable, program, *arguments], subprocess.PIPE
    return subprocess.Popen(command, env=environment, stdin=pipe, stdout=pipe, stderr=pipe, text=True)


def run(tree, *arguments, **variables):
    with start(tree, *arguments, **variables) as process:
        output, errors = process.communicate()
    assert process.returncode == 0, errors
    return output


@pytest.mark.parametrize(
    ("trees", "writer", "reader", "variables"),
    [
        *((release, "release", "current", {"OFFERS_EXPIRED": "1"}) for release in RELEASES[1:]),
        (RELEASES[-1], "current", "release", {}),
    ],
    indirect=["trees"],
)
def test_state_events_reminders_and_jobs_of_the_other_version_open(trees, tmp_path, writer, reader, variables):  # noqa: F811
    """SEMANTICS 22.9, 22.15"""
    run(trees[writer], "write", tmp_path / "shop.db")
    assert run(trees[reader], "read", tmp_path / "shop.db", **variables) == "['1', '2', '3'] True\n"


def test_compressed_notes_hide_the_defaults_of_a_released_state_and_the_release_ignores_them(trees, tmp_path):  # noqa: F811
    """SEMANTICS 22.20"""
    steps = [("release", "Book"), ("current", "SizedBook"), ("release", "SizedBook"), ("current", "FilledBook")]
    program = PROGRAM.with_name("large_book.py")
    shown = [run(trees[tree], tmp_path / "book.db", book, program=program).strip() for tree, book in steps]
    assert shown == ["", "599 0", "599 0", "599 1000"]


@pytest.mark.parametrize(("server", "client"), [("release", "current"), ("current", "release")])
def test_systems_of_both_versions_exchange_messages_replies_refusals_and_jobs(trees, server, client):  # noqa: F811
    with tempfile.TemporaryDirectory() as folder, start(trees[server], "serve", f"{folder}/socket") as process:
        assert process.stdout.readline() == "ready\n", process.stderr.read()
        run(trees[client], "call", f"{folder}/socket")
        process.communicate()
