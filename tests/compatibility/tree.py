"""Builds a tree that has the tests, examples and manual of a release, and the packages of another source tree."""

import ast
import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from tests.e2e.releases import CURRENT_TREE, extract_release

PACKAGES = ("actors", "orchestrator", "podium", "pytest_podium")


@dataclass(frozen=True)
class Tree:
    """The tree is in ``root``, and its packages come from ``code``."""

    root: Path
    code: Path

    @property
    def python(self):
        return Path(sys.executable) if self.code == CURRENT_TREE.resolve() else self.code / ".venv/bin/python"

    @property
    def environment(self):
        path = f"{self.python.parent}{os.pathsep}{os.environ['PATH']}"
        return {**os.environ, "PYTHONPATH": str(self.root), "PATH": path}

    def build(self, release):
        """Replace the packages in place, because tests put their own root on the ``PYTHONPATH`` of subprocesses."""
        # Tests of upgrades need the history.
        subprocess.run(["git", "clone", "--quiet", "--shared", "--no-checkout", CURRENT_TREE, self.root], check=True)
        extract_release(release, self.root, paths=["."])
        for package in PACKAGES:
            shutil.rmtree(self.root / package, ignore_errors=True)
            shutil.copytree(self.code / package, self.root / package, ignore=shutil.ignore_patterns("node_modules"))
        (CURRENT_TREE / ".cache").mkdir(exist_ok=True)
        (self.root / ".cache").symlink_to(CURRENT_TREE / ".cache")

    def check_origins(self):
        """Raise ``ValueError`` unless a process imports the chosen code, with or without the tests' environment."""
        program = f"from importlib.util import find_spec\nfor name in {PACKAGES}: print(find_spec(name).origin)"
        for environment, folder in ((self.environment, self.root), ({}, self.code)):
            origins = subprocess.check_output([self.python, "-c", program], env=environment, cwd="/", text=True)
            if {Path(origin).resolve().parents[1] for origin in origins.splitlines()} != {folder.resolve()}:
                raise ValueError(f"{self.python} does not import Podium from {folder}, but from:\n{origins}")

    def follow_moves(self, moves):
        """Rewrite the imports of moved names, except in the examples and the manual, which are users' programs."""
        paths = [path for folder in ("tests", "tools", "bench") for path in (self.root / folder).rglob("*.py")]
        for old, new in moves.items():
            is_used = False
            for path in paths:
                source = path.read_text()
                if old.rpartition(".")[2] in source and (rewritten := rewrite_imports(source, old, new)) != source:
                    path.write_text(rewritten)
                    is_used = True
            if not is_used:
                raise ValueError(f"no test of the release imports the moved name {old}")


def rewrite_imports(source, old, new):
    """Rewrite the ``from`` imports of a package, module or member. The local names and the line numbers stay."""
    lines = source.split("\n")
    for node in ast.walk(ast.parse(source)):
        if not isinstance(node, ast.ImportFrom):
            continue
        names = [f"{node.module}.{alias.name}" for alias in node.names]
        moved = [new + name.removeprefix(old) if f"{name}.".startswith(f"{old}.") else name for name in names]
        if moved != names:
            statements = "; ".join(
                "from {} import {} as {}".format(*name.rsplit(".", 1), alias.asname or alias.name)
                for name, alias in zip(moved, node.names, strict=True)
            )
            first, last = node.lineno - 1, node.end_lineno - 1
            line = lines[first][: node.col_offset] + statements + lines[last][node.end_col_offset :]
            lines[first : last + 1] = [line] + [""] * (last - first)
    return "\n".join(lines)
