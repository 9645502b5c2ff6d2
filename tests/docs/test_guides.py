"""The first example of a guide works as written, on a simulated cluster."""

import os
import re
import shlex
import sys
from pathlib import Path

import pytest

from tests.docs.pages import BLOCK, ROOT, run_script

pytestmark = pytest.mark.e2e


def run_first_example(guide, folder, *, manifest=None, cleanup=""):
    """Run the first commands of a guide. Its first YAML block is saved as ``manifest``."""
    blocks = list(BLOCK.finditer((ROOT / f"docs/guides/{guide}.md").read_text()))
    first_blocks = {block["language"]: block["code"] for block in reversed(blocks)}
    if manifest:
        (folder / manifest).write_text(first_blocks["yaml"])
    (folder / "examples").symlink_to(ROOT / "examples")
    environment = {
        "HOME": str(folder),
        "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        "PYTHONPATH": str(ROOT),
    }
    script = f"trap '{cleanup}' EXIT\n{first_blocks['sh']}"
    return run_script(f"podium test -- bash -ec {shlex.quote(script)}", folder, environment)


def test_a_manifest_is_deployed_and_deleted(tmp_path):
    assert re.search(
        "(?s)successfully rolled out.*web scaled.*web deleted", run_first_example("command-line", tmp_path)
    )


def test_a_claim_is_bound(tmp_path):
    assert re.search(r"notes +Bound", run_first_example("storage", tmp_path, manifest="notes.yaml"))


def test_a_controller_creates_its_secret(tmp_path):
    assert re.search(r"web +Opaque", run_first_example("write-a-controller", tmp_path, cleanup="kill $!; wait"))
