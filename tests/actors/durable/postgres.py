"""A PostgreSQL of its own for a test."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

USER = "nobody"
"""PostgreSQL refuses to run as root."""


def find_binary(name: str) -> str | None:
    candidates = sorted(Path("/usr/lib/postgresql").glob(f"*/bin/{name}"))
    return shutil.which(name) or (str(candidates[-1]) if candidates else None)


@contextmanager
def run_postgres(folder: Path) -> Iterator[str]:
    """Run a PostgreSQL server for the duration of the context, and yield its URL.

    ``folder`` must be empty, and its path short.
    """
    user = {"user": USER} if os.getuid() == 0 else {}
    if user:
        shutil.chown(folder, USER)
    initdb, control = find_binary("initdb"), find_binary("pg_ctl")
    assert initdb is not None, "PostgreSQL is installed"
    assert control is not None, "as above"
    data = str(folder / "data")

    def run(*command: str) -> None:
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL, cwd=folder, **user)  # type: ignore[call-overload]

    run(initdb, "--pgdata", data, "--auth", "trust", "--username", "test", "--no-sync")
    run(control, "-D", data, "-w", "-l", str(folder / "log"), "-o", f"-k {folder} -c listen_addresses=''", "start")
    try:
        yield f"postgresql://test@/postgres?host={folder}"
    finally:
        run(control, "-D", data, "-w", "-m", "immediate", "stop")


@pytest.fixture(scope="module")
def url() -> Iterator[str]:
    with tempfile.TemporaryDirectory() as folder, run_postgres(Path(folder)) as postgres_url:
        yield postgres_url
