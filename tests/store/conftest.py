import pytest

from actors import Mailbox, System, child
from orchestrator.store.etcd_api.server import EtcdGateway, GetGatewayUrl
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.store import Store
from tests.store.etcd import run_etcd, run_etcd_proxy
from tests.store.grpc_bridge import GATEWAY_URLS, run_bridge


@pytest.fixture
def etcd_url(tmp_path):
    with run_etcd(tmp_path / "etcd") as url:
        yield url


@pytest.fixture
def proxy_url(etcd_url, tmp_path, monkeypatch):
    with run_etcd_proxy(etcd_url, tmp_path / "proxy") as url:
        monkeypatch.setitem(GATEWAY_URLS, url, etcd_url)
        yield url


@pytest.fixture
async def gateway_url():
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog(), name="store", mailbox=Mailbox(8192)))
        gateway = await system.spawn(child(lambda: EtcdGateway(store), name="gateway"))
        yield await gateway.ask(GetGatewayUrl())


@pytest.fixture
async def bridge_url(gateway_url):
    async with run_bridge(gateway_url) as url:
        yield url


@pytest.fixture(
    params=[
        "bridge",
        pytest.param("etcd", marks=pytest.mark.e2e),
        pytest.param("proxy", marks=pytest.mark.e2e),
    ]
)
def url(request, bridge_url):
    """The URL of an empty server with etcd's gRPC API."""
    return request.getfixturevalue(f"{request.param}_url")
