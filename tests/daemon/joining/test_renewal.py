"""A node renews its certificate at a real API server: regularly, after it has expired, and during a rotation."""

import base64
import datetime
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from actors import System
from actors.clock import LoopClock
from orchestrator.apimachinery.errors import StatusError
from orchestrator.cli.main import main
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import CERTIFICATESIGNINGREQUESTS, CONFIGMAPS, NODES, SECRETS
from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.client.nodes.joining import JOINED_NODES_CONFIGMAP, KUBELET_AUTHORITY_ANNOTATION, ClusterInfo
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.host.ports import find_free_port
from orchestrator.cluster.keys import load_or_create_pki
from orchestrator.cluster.renewal import ReportKeys
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.daemon.joining import membership_file, renewal
from orchestrator.daemon.joining.renewal import NodeCredentials
from orchestrator.pki.certificates import CertKeyPair, load_key, make_ca, make_client_cert
from orchestrator.pki.inspection import is_issued_by
from orchestrator.pki.recovery import create_recovery_token
from tests.daemon.joining.permissions import grant_joining_permissions
from tests.support.degradations import read_causes
from tests.support.polling import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]
DAY = 86400


@dataclass
class Setup:
    cluster: ClusterRuntime
    node_dir: Path

    def issue(
        self, age_days: int, user: str = "system:node:other", authority: CertKeyPair | None = None
    ) -> CertKeyPair:
        """A certificate as the signer of requests would have issued it some days ago."""
        authority = authority or self.cluster.pki.authority
        issued = datetime.datetime.now(datetime.UTC) - datetime.timedelta(days=age_days)
        pair = make_client_cert(authority, issued, user, ["system:nodes"])
        old = x509.load_pem_x509_certificate(pair.certificate)
        builder = x509.CertificateBuilder(
            old.issuer, old.subject, old.public_key(), old.serial_number, extensions=list(old.extensions)
        )
        builder = builder.not_valid_before(issued).not_valid_after(old.not_valid_after_utc)
        signed = builder.sign(load_key(authority.key), hashes.SHA256())
        return CertKeyPair(signed.public_bytes(serialization.Encoding.PEM), pair.key)

    @asynccontextmanager
    async def start_node(self, pair: CertKeyPair) -> AsyncIterator[tuple[NodeCredentials, Client]]:
        pki = self.cluster.pki
        info = ClusterInfo(pki.ca_certificate, pki.url, "10.96.0.0/12", "cluster.local", "0.1.0")
        membership = membership_file.Membership(url=pki.url, cluster=info, name="other", address="127.0.0.1")
        membership_file.write_membership(self.node_dir, membership)
        pair.save(self.node_dir / "joined", "node")
        transport = HttpTransport(membership_file.load_node_access(self.node_dir, membership))
        try:
            yield NodeCredentials(self.node_dir, transport, LoopClock(), {}), Client(transport)
        finally:
            await transport.close()

    def load_node_certificate(self) -> bytes:
        return CertKeyPair.load(self.node_dir / "joined", "node").certificate

    async def list_with_recovery_token(self, pair: CertKeyPair, kind=CERTIFICATESIGNINGREQUESTS) -> int:
        pki = self.cluster.pki
        access = ClusterAccess(pki.url, authority=pki.ca_certificate.encode(), token=create_recovery_token(pair))
        transport = HttpTransport(access)
        try:
            await Client(transport).list(kind)
        except StatusError as error:
            return error.code
        finally:
            await transport.close()
        return 200

    async def rotate(self, *arguments: str) -> None:
        assert main(["certificate", "rotate", *arguments, "--data-dir", str(self.cluster.config.data_dir)]) == 0
        await self.cluster.system.ref("certificates").ask(ReportKeys())

    async def wait_for_join_entry(self, prefix: str) -> None:
        async def has_entry() -> bool:
            maps = (await self.cluster.client.list(CONFIGMAPS, "kube-system")).objects()
            records = [item["data"] for item in maps if item["metadata"]["name"] == JOINED_NODES_CONFIGMAP]
            return bool(records) and records[0]["other"].startswith(prefix)

        await wait_until(has_entry)


@asynccontextmanager
async def start_cluster(folder: Path) -> AsyncIterator[Setup]:
    port = find_free_port("127.0.0.1")
    config = ClusterConfig(nodes=0, runtime="simulated", data_dir=folder / "server", listen=("127.0.0.1", port))
    pki = load_or_create_pki(config, f"https://127.0.0.1:{port}", time.time())
    async with ClusterRuntime(config, pki=pki) as cluster:
        await grant_joining_permissions(cluster)
        annotations = {KUBELET_AUTHORITY_ANNOTATION: pki.ca_certificate}
        await cluster.client.create(NODES, {"metadata": {"name": "other", "annotations": annotations}})
        setup = Setup(cluster, folder / "node")
        await setup.wait_for_join_entry("joined")
        yield setup


async def test_a_certificate_is_renewed_when_it_is_old_has_expired_or_is_not_valid_yet(tmp_path: Path) -> None:
    async with start_cluster(tmp_path) as setup:
        for age_days, is_renewed in ((200, False), (300, True), (2000, True), (-2000, True)):
            pair = setup.issue(age_days)
            async with setup.start_node(pair) as (credentials, client):
                await credentials.renew_if_due()
                assert (setup.load_node_certificate() != pair.certificate) is is_renewed
                assert await client.get(NODES, "other")


async def test_an_expired_certificate_is_good_for_its_renewal_and_nothing_else(tmp_path: Path) -> None:
    async with start_cluster(tmp_path) as setup:
        expired, stranger = setup.issue(400), make_ca(datetime.datetime.now(datetime.UTC))
        assert await setup.list_with_recovery_token(expired) == 200
        assert await setup.list_with_recovery_token(expired, NODES) == 401
        refused_pairs = (
            setup.issue(400, authority=stranger),
            setup.issue(400, "somebody"),
            setup.issue(400, "system:node:never-joined"),
            CertKeyPair(expired.certificate, stranger.key),
        )
        assert [await setup.list_with_recovery_token(pair) for pair in refused_pairs] == [401] * 4
        async with setup.start_node(expired) as (credentials, _):
            await credentials.renew_if_due()
            await credentials.publish_annotations()
        assert await setup.list_with_recovery_token(expired) == 401
        await setup.cluster.client.delete(NODES, "other")
        await setup.wait_for_join_entry("removed")

        async def is_refused() -> bool:
            return await setup.list_with_recovery_token(expired) == 403

        await wait_until(is_refused)


async def test_a_rotation_reaches_the_node_the_pods_and_token_secrets(tmp_path: Path) -> None:
    async with start_cluster(tmp_path) as setup:
        admin, pki = setup.cluster.client, setup.cluster.pki

        async def read_secret(name: str) -> str:
            data = (await admin.get(SECRETS, "token", "default")).get("data") or {}
            return base64.b64decode(data.get(name, "")).decode()

        async def has_current_keys() -> bool:
            root = await admin.get(CONFIGMAPS, "kube-root-ca.crt", "default")
            return root["data"]["ca.crt"] == await read_secret("ca.crt") == pki.ca_certificate

        async def has_new_token() -> bool:
            return await read_secret("token") not in ("", old_token)

        metadata = {"name": "token", "annotations": {"kubernetes.io/service-account.name": "default"}}
        await admin.create(SECRETS, {"metadata": metadata, "type": "kubernetes.io/service-account-token"}, "default")
        old_token = ""
        await wait_until(has_new_token)
        old_token = await read_secret("token")
        old_pair = setup.issue(1)
        async with setup.start_node(old_pair) as (_, old_client), setup.start_node(setup.issue(1)) as node:
            credentials, client = node
            await setup.rotate("authority")
            await setup.rotate("service-account")
            await wait_until(has_current_keys)
            await wait_until(has_new_token)
            await credentials.renew_if_due()
            assert await old_client.get(NODES, "other")
            await setup.rotate("authority", "--finish", "--force")
            assert is_issued_by(setup.load_node_certificate(), pki.ca_certificate)
            assert await client.get(NODES, "other")
            with pytest.raises(TransportError, match="CERTIFICATE_VERIFY_FAILED"):
                await old_client.get(NODES, "other")  # The server has closed the connection, and has a new authority.
            await wait_until(has_current_keys)
        async with setup.start_node(old_pair) as (_, retired_client):  # This client trusts the new authority.
            with pytest.raises((TransportError, StatusError)) as refusal:
                await retired_client.get(NODES, "other")
            assert "CERTIFICATE_VERIFY_FAILED" not in str(refusal.value)
            assert isinstance(refusal.value, TransportError) or refusal.value.code == 401


async def test_a_renewal_that_keeps_failing_is_a_degradation_until_it_succeeds(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(renewal, "RENEWAL", replace(renewal.RENEWAL, min_seconds=0))
    monkeypatch.setattr(renewal, "CHECK_SECONDS", 0.1)
    async with start_cluster(tmp_path) as setup, setup.start_node(setup.issue(300)) as (credentials, _):
        obstacle = setup.node_dir / "joined/node.key.part"
        obstacle.mkdir()
        async with System() as system:
            await system.spawn(renewal.CertificateRenewer, credentials, lambda: None)
            assert str(obstacle) in (await wait_until(lambda: read_causes(system)))["node-certificate-renewal"]
            obstacle.rmdir()
            await wait_until(lambda: not read_causes(system))
