"""The Python examples of the manual pass mypy and pyright."""

import json
import re
import shutil
import subprocess
import symtable
import sys
import textwrap
from pathlib import Path

import pytest

from tests.docs.pages import BLOCK, ROOT
from tests.e2e.binaries import skip_unavailable

pytestmark = [pytest.mark.nightly, pytest.mark.slow]

PYRIGHT = "pyright@1.1.414"
EXAMPLE_FOLDERS = [str(ROOT / "examples" / name) for name in ("launchers", "jobs", "hosted")]
"""The folders of the modules that the guides import or quote."""
TILTFILE_PAGE = ROOT / "docs/guides/images.md"
PAGES = {ROOT / "README.md", *ROOT.glob("docs/getting-started/*.md"), *ROOT.glob("docs/guides/*.md")} - {TILTFILE_PAGE}
CONTEXT = """
from pathlib import Path
from urllib.request import urlopen
import kopf, pytest
from kubernetes import client, config
from podium import Behaviour, BlockingCluster, Cluster, Rule
from test_job_service import WEB

cluster, settings, seed, NAME = Cluster(), kopf.OperatorSettings(), 1, ""
serving = cluster.webhooks()
"""
"""The names that fragments take from the text around them."""
MISTAKES = """
from podium import Cluster

with Cluster.start() as cluster:
    cluster.wait("pod/web", timeout="long")
    cluster.list("pods").metadata
    next(cluster.watch("pods")).kind
    cluster.faults.power_off()

from actors import Ref, Streamed

class Generate(Streamed[str]): ...

async def add_words(ref: Ref[Generate], numbers: list[int]) -> None:
    async with ref.stream(Generate()) as words:
        async for word in words:
            numbers.append(word)
"""
EXPECTED_ERRORS = [f"mistakes.py:{line}" for line in (*range(5, 9), 17)]


def list_defined_names(code):
    symbols = symtable.symtable(f"async def block():\n{textwrap.indent(code, ' ')}", "block", "exec")
    block = symbols.get_children()[-1]
    return {name for name in block.get_locals() if not block.lookup(name).is_comp_iter()}


def annotate_fixtures(code):
    code = re.sub(r"(?m)^(async def \w+\(cluster)(?=[,)])", r"\1: Cluster", code)
    return re.sub(r"(?m)^(def \w+\(cluster)(?=[,)])", r"\1: BlockingCluster", code)


@pytest.fixture
def examples(tmp_path):
    """A module for each block, which imports what the earlier blocks of its page have defined."""
    (tmp_path / "context.py").write_text(CONTEXT)
    (tmp_path / "mistakes.py").write_text(MISTAKES)
    for page in sorted(PAGES):
        origins = dict.fromkeys(list_defined_names(CONTEXT), "context")
        blocks = [block for block in BLOCK.finditer(page.read_text()) if block["language"] == "python"]
        for number, block in enumerate(blocks, 1):
            code, module = annotate_fixtures(block["code"]), f"{page.stem.replace('-', '_')}_{number}"
            defined = list_defined_names(code)
            imports = "; ".join(f"from {origins[name]} import {name}" for name in sorted(origins.keys() - defined))
            for name in {module, Path(block["file"] or module).stem}:
                (tmp_path / f"{name}.py").write_text(f"{imports}\n{code}")
            origins |= dict.fromkeys(defined, module)
    return tmp_path


def check_errors(*command):
    """Only the deliberate mistakes are reported. Fragments may await at the top level, as in ``python -m asyncio``."""
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    errors = [line for line in result.stdout.splitlines() if " error: " in line]
    errors = [line for line in errors if not re.search(r"(outside|only within) (of )?(async )?function", line)]
    assert [re.search(r"\w+\.py:\d+", line)[0] for line in errors] == EXPECTED_ERRORS, "\n".join(errors) + result.stderr


def test_the_examples_pass_mypy(examples, monkeypatch):
    monkeypatch.setenv("MYPYPATH", ":".join(EXAMPLE_FOLDERS))
    options = ["--config-file=", "--check-untyped-defs", "--follow-imports=silent", "--cache-dir=.cache/mypy-manual"]
    check_errors(sys.executable, "-m", "mypy", *options, examples)


def test_the_examples_pass_pyright(examples):
    if not shutil.which("npx"):
        skip_unavailable("needs npx")
    (examples / "pyrightconfig.json").write_text(json.dumps({"extraPaths": [str(ROOT), *EXAMPLE_FOLDERS]}))
    check_errors("npx", "--yes", PYRIGHT, "--pythonpath", sys.executable, "--project", examples)
