"""Empty stores of the three kinds, and the command in this process."""

import asyncio
import io
import itertools
import json
import tempfile
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from actors.admin.cli import main
from actors.durable.etcd import EtcdStore
from tests.actors.durable import postgres
from tests.e2e.binaries import needs_program
from tests.store import etcd

LEASE_SECONDS = 300
"""Longer than a test takes on the busiest machine."""
NEEDS_POSTGRES = needs_program("initdb", postgres.find_binary)
SHARED = [
    pytest.param("etcd", marks=pytest.mark.slow),
    pytest.param("postgres", marks=[pytest.mark.slow, NEEDS_POSTGRES]),
]
_numbers = itertools.count()


class Place(NamedTuple):
    address: str
    """For the command."""
    store: Any
    """For a system."""


@pytest.fixture(scope="package")
def etcd_url(tmp_path_factory):
    with etcd.run_etcd(tmp_path_factory.mktemp("etcd") / "data") as url:
        yield url


@pytest.fixture(scope="package")
def postgres_url():
    pytest.importorskip("asyncpg")
    with tempfile.TemporaryDirectory() as folder, postgres.run_postgres(Path(folder)) as url:
        yield url


@pytest.fixture
def create_place(request, tmp_path, monkeypatch):
    monkeypatch.setattr("actors.admin.address.LEASE_SECONDS", LEASE_SECONDS)

    def create(kind="sqlite"):
        name = f"shop{next(_numbers)}"
        if kind == "sqlite":
            return Place(str(tmp_path / f"{name}.db"), tmp_path / f"{name}.db")
        url = request.getfixturevalue(f"{kind}_url")
        if kind == "etcd":
            return Place(f"{url.replace('http', 'etcd')}/{name}", EtcdStore(url, name, lease_seconds=LEASE_SECONDS))
        from actors.durable.postgres import PostgresStore

        return Place(f"{url}&schema={name}", PostgresStore(url, name, lease_seconds=LEASE_SECONDS))

    return create


@pytest.fixture(params=["sqlite", *SHARED])
def place(request, create_place):
    return create_place(request.param)


@pytest.fixture(params=SHARED)
def shared(request, create_place):
    return create_place(request.param)


@pytest.fixture
def file(create_place):
    return create_place()


class Tool:
    """Runs the command in a thread, so that the systems of the test go on. ``messages`` is its last standard error."""

    def __init__(self, monkeypatch):
        self._monkeypatch = monkeypatch
        self.messages = ""

    async def __call__(self, command, place, *arguments, stdin="", status=0):
        data = stdin if isinstance(stdin, bytes) else stdin.encode()
        output, errors = io.TextIOWrapper(io.BytesIO()), io.StringIO()
        with self._monkeypatch.context() as patch:
            patch.setattr("sys.stdin", io.TextIOWrapper(io.BufferedReader(io.BytesIO(data))))
            patch.setattr("sys.stdout", output)
            patch.setattr("sys.stderr", errors)
            found = await asyncio.to_thread(main, [command, getattr(place, "address", place), *arguments])
        self.messages = errors.getvalue()
        assert found == status, self.messages
        return output.buffer.getvalue().decode()

    async def fail(self, *arguments, **options):
        await self(*arguments, **options, status=1)
        return self.messages

    async def show(self, place, name):
        return json.loads(await self("show", place, name))

    async def list_names(self, place, *prefix):
        return [line.split()[0] for line in (await self("list", place, *prefix)).splitlines()[1:]]

    async def move(self, source, target, *prefix):
        await self("import", target, stdin=await self("export", source, *prefix))


@pytest.fixture
def tool(monkeypatch):
    return Tool(monkeypatch)
