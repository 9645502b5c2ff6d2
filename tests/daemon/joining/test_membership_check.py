"""What a joined node learns from its regular check of the server."""

import datetime
import json
from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from orchestrator.apiserver.config import ADMISSION_ORDER, ServerConfig
from orchestrator.apiserver.http.cluster_info import build_cluster_info
from orchestrator.client.nodes.joining import ClusterInfo
from orchestrator.daemon.joining import membership_check
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.daemon.joining.membership_file import Membership, read_membership, write_membership
from orchestrator.pki.certificates import make_ca, make_client_cert
from orchestrator.version import KUBERNETES_VERSION, OLDEST_PEER


@pytest.mark.real_loop
async def test_a_node_stores_the_settings_of_its_server_and_refuses_a_distant_release(tmp_path, monkeypatch):
    now, url = datetime.datetime.now(datetime.UTC), "https://127.0.0.1:1"
    authority = make_ca(now)
    info = ClusterInfo(authority.certificate.decode(), url, "10.96.0.0/12", "cluster.local", OLDEST_PEER, id="a")
    write_membership(tmp_path, Membership(url=url, cluster=info, name="other", address="127.0.0.1"))
    document = json.loads((tmp_path / "joined/node.json").read_text())
    del document["cluster"]["kubernetesVersion"], document["cluster"]["requiresPulls"]  # as in an earlier release
    (tmp_path / "joined/node.json").write_text(json.dumps(document))
    overrides = membership_check.get_node_overrides(read_membership(tmp_path).cluster)
    assert overrides == {"version": KUBERNETES_VERSION, "requires_pulls": False, "encrypts_secrets": False}

    changed = replace(info, kubernetes_version="v1.99.0+podium", requires_pulls=True, encrypts_secrets=True)
    report = SimpleNamespace(url=url, is_verified=True, cluster=changed)
    monkeypatch.setattr(membership_check, "probe_server", lambda url, authority: report)
    certificate = make_client_cert(authority, now, "system:node:other").certificate
    transport = SimpleNamespace(access=SimpleNamespace(server=url, others=(), certificate=certificate))
    await membership_check.update_membership_state(tmp_path, transport)
    overrides = membership_check.get_node_overrides(read_membership(tmp_path).cluster)
    assert overrides == {"version": "v1.99.0+podium", "requires_pulls": True, "encrypts_secrets": True}

    report.cluster = replace(info, version="0.6.0")
    with pytest.raises(JoinError, match="more than one release away"):
        await membership_check.update_membership_state(tmp_path, transport)
    assert not read_membership(tmp_path).refusal, "the node need not join again"


def test_the_membership_that_0_8_0_stored_opens_whole(tmp_path):
    released = Path(__file__).with_name("released_node.json").read_text()
    (tmp_path / "joined").mkdir()
    (tmp_path / "joined/node.json").write_text(released)
    write_membership(tmp_path, read_membership(tmp_path))
    expected = json.loads(released)
    expected["cluster"]["encryptsSecrets"] = False
    assert json.loads((tmp_path / "joined/node.json").read_text()) == expected


def test_the_server_tells_its_nodes_about_always_pull_images():
    assert not build_cluster_info(ServerConfig())["requiresPulls"]
    assert build_cluster_info(ServerConfig(admission=(*ADMISSION_ORDER, "AlwaysPullImages")))["requiresPulls"]
