"""Builds a tree that has the current code, and the manual and the examples of a release."""

import json
import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.e2e.releases import CURRENT_TREE, extract_release, run_python

MANUAL_TESTS = (
    *("tests/docs/test_getting_started.py", "tests/docs/test_guides.py", "tests/docs/test_authentication.py"),
    *("tests/actors/test_docs.py", "tests/actors/test_examples.py", "tests/controllers/test_examples.py"),
)
RELEASED_PATHS = ("README.md", "docs", "examples", "tests/docs/pages.py", *MANUAL_TESTS)
"""The other helpers of the tests are the current ones, because they use internal names."""
EXAMPLE_OPTIONS = (
    *("-p", "tests.support.timeouts", "-p", "no:hypothesispytest"),
    *("-W", "ignore:'asyncio.iscoroutinefunction' is deprecated:DeprecationWarning:kr8s._vendored.asyncache"),
    *("-W", "ignore::ResourceWarning", "-W", "ignore::pytest.PytestUnraisableExceptionWarning"),
)


@dataclass(frozen=True)
class Tree:
    """``released`` has the whole release, and ``mixed`` has its manual with the current code."""

    released: Path
    mixed: Path

    def build(self, release):
        self.released.mkdir()
        extract_release(release, self.released, paths=["."])
        # Both trees are described by the current rules.
        shutil.copytree(Path(__file__).parent, self.released / "tests/compatibility", dirs_exist_ok=True)
        command = ["git", "-C", CURRENT_TREE, "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
        for name in subprocess.check_output(command, text=True).split("\0"):
            if (CURRENT_TREE / name).is_file() and not name.startswith(RELEASED_PATHS):
                (self.mixed / name).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(CURRENT_TREE / name, self.mixed / name)
        for name in RELEASED_PATHS:
            copy = shutil.copytree if (self.released / name).is_dir() else shutil.copy
            copy(self.released / name, self.mixed / name)
        (CURRENT_TREE / ".cache").mkdir(exist_ok=True)
        (self.mixed / ".cache").symlink_to(CURRENT_TREE / ".cache")

    def describe_names(self, code):
        """The names of the release's manual that exist in the tree ``code``."""
        return set(run_python(code, "-m", "tests.compatibility.names", self.released).splitlines())

    def run_tests(self, paths):
        """Return the outcome of each test. The examples run apart, without the plugins of ``tests/conftest.py``."""
        examples = [path for path in paths if path.startswith("examples")]
        others = [path for path in paths if path not in examples]
        return self._run_pytest(examples, EXAMPLE_OPTIONS) | self._run_pytest(others, ())

    def _run_pytest(self, paths, options):
        if not paths:
            return {}
        results = self.mixed / "outcomes.json"
        results.unlink(missing_ok=True)
        command = [sys.executable, "-m", "pytest", "-q", "--tb=short", "--continue-on-collection-errors", "--rootdir=."]
        command += ["-p", "tests.compatibility.recorder", f"--outcomes={results}", "-m", "not nightly", *options]
        path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
        environment = {**os.environ, "PYTHONPATH": str(self.mixed), "PATH": path}
        with subprocess.Popen([*command, *paths], cwd=self.mixed, env=environment) as process:
            try:
                process.wait()
            finally:
                process.wait()  # After Ctrl-C, pytest needs the tree while it stops its clusters.
        if process.returncode not in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED) or not results.exists():
            return dict.fromkeys(paths, "not run")
        return json.loads(results.read_text())
