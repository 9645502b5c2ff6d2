import tempfile
from pathlib import Path

import pytest

from actors.durable.etcd import EtcdStore
from tests.actors.durable import postgres
from tests.e2e.binaries import needs_program
from tests.store import etcd

LEASE_SECONDS = 300


@pytest.fixture(
    params=["sqlite", "etcd", pytest.param("postgres", marks=needs_program("initdb", postgres.find_binary))]
)
def real_store(request, tmp_path):
    if request.param == "sqlite":
        yield tmp_path / "tills.db"
    elif request.param == "etcd":
        with etcd.run_etcd(tmp_path / "etcd") as url:
            yield EtcdStore(url, lease_seconds=LEASE_SECONDS)
    else:
        pytest.importorskip("asyncpg")
        from actors.durable.postgres import PostgresStore

        with tempfile.TemporaryDirectory() as folder, postgres.run_postgres(Path(folder)) as url:
            yield PostgresStore(url, lease_seconds=LEASE_SECONDS)
