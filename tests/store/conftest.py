import pytest

from actors import Mailbox, System, child
from orchestrator.store.etcd_api.server import EtcdGateway, GetGatewayUrl
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.store import Store
from tests.store.etcd import run_etcd


@pytest.fixture
def etcd_url(tmp_path):
    with run_etcd(tmp_path / "etcd") as url:
        yield url


@pytest.fixture
async def gateway_url():
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog(), name="store", mailbox=Mailbox(8192)))
        gateway = await system.spawn(child(lambda: EtcdGateway(store), name="gateway"))
        yield await gateway.ask(GetGatewayUrl())


@pytest.fixture(params=["gateway", pytest.param("etcd", marks=pytest.mark.e2e)])
def url(request, gateway_url):
    """The URL of an empty server with etcd's API."""
    return request.getfixturevalue(f"{request.param}_url")
