"""The HTTPS port offers HTTP/2, and a fault hits single streams of a connection."""

import httpx
import pytest
import yaml
from h2.errors import ErrorCodes

from orchestrator import Cluster
from orchestrator.client.credentials import create_tls_context
from orchestrator.client.kubeconfig import parse_kubeconfig
from orchestrator.embedding.verbs import get_runtime
from tests.oracle.podium import serve_podium

pytestmark = [pytest.mark.dev_packages, pytest.mark.real_loop, pytest.mark.slow]
API = "/api/v1/namespaces/default"


def open_client(cluster):
    access = parse_kubeconfig(yaml.safe_load(cluster.kubeconfig()), "kubeconfig")
    return httpx.AsyncClient(
        base_url=access.server, verify=create_tls_context(access), http2=True, trust_env=False, timeout=None
    )


@pytest.mark.parametrize(("flags", "version"), [({}, "HTTP/2"), ({"disable-http2-serving": True}, "HTTP/1.1")])
def test_http2_is_offered_unless_it_is_disabled(tmp_path, flags, version):
    with (
        serve_podium(tmp_path, flags=flags) as server,
        httpx.Client(verify=server.context, http2=True, trust_env=False, timeout=None) as client,
    ):
        assert client.get(server.url + API).raise_for_status().http_version == version


async def test_faults_leave_the_other_streams_of_the_connection_open():
    async with (
        Cluster(nodes=0, serve=True, clock="virtual") as cluster,
        open_client(cluster) as client,
        client.stream("GET", f"{API}/secrets?watch=1") as spared,
        client.stream("GET", f"{API}/pods?watch=1") as cut,
    ):
        await cluster.faults.cut_watches("pods")
        assert await cut.aread() == b""
        await cluster.faults.drop(1, "dropped")
        await cluster.faults.outage(600, "away")
        for agent, method, code in (
            ("dropped", "GET", ErrorCodes.REFUSED_STREAM),  # Clients repeat a refused request.
            ("dropped", "DELETE", ErrorCodes.INTERNAL_ERROR),
            ("away", "GET", ErrorCodes.INTERNAL_ERROR),
        ):
            with pytest.raises(httpx.RemoteProtocolError, match=f"error_code:{code:d}"):
                await client.request(method, f"{API}/pods/a", headers={"User-Agent": agent})
        await client.post(f"{API}/secrets", json={"metadata": {"name": "later"}})
        assert get_runtime(cluster).http_server.clients == 1
        await cluster.settle()
        await cluster.faults.cut_watches("secrets")
        assert b"later" in await spared.aread()
