"""Keeps the node's certificate and its copy of the cluster's authorities current.

The certificate is renewed early, so that it stays valid even if the API server is unreachable for months. If it has
expired all the same, the node proves with a recovery token that it holds the certificate.
"""

import asyncio
from collections.abc import Callable
from pathlib import Path

import msgspec

from actors import Actor, Clock, Tell
from actors.log import Log
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import NODES
from orchestrator.client.nodes.joining import (
    CERTIFICATE_START_ANNOTATION,
    NODE_REMOVED_MESSAGE,
    SIGNING_AUTHORITY_ANNOTATION,
    ClusterInfo,
    compute_ca_hash,
)
from orchestrator.daemon.joining import membership_file
from orchestrator.daemon.joining.certificates import request_certificate
from orchestrator.daemon.joining.discovery import refresh_cluster_info
from orchestrator.daemon.joining.errors import JoinError, ServerUnreachable
from orchestrator.daemon.joining.membership_file import CLIENT_CERT_NAME, FOLDER
from orchestrator.health import BackgroundWork
from orchestrator.pki.certificates import CERT_DAYS, DAY_SECONDS, CertKeyPair
from orchestrator.pki.inspection import is_issued_by, read_validity
from orchestrator.pki.recovery import create_recovery_token

CHECK_SECONDS = 15.0
"""The interval between checks. A rotation cannot finish before every node has noticed it."""
RETRY_SECONDS = 600.0
"""The delay after a request that was not approved, so that such requests do not pile up."""
RENEWAL_FRACTION = 0.7
"""The fraction of its lifetime after which a certificate is renewed. The remaining time allows for retries."""
REQUEST_SECONDS = 15.0
RENEWAL = BackgroundWork(
    "node-certificate-renewal",
    "the certificate of this node is not renewed",
    "run `podium doctor` on the server, and check the space and permissions of this node's data directory",
)

log = Log(name="orchestrator.joining")


class CheckCertificate(Tell, wire_name="orchestrator.joining.renewal.Look"):
    """Renew the certificate if necessary."""


class NodeCredentials:
    """The certificate of the node in ``data_dir``, and the authorities that it trusts. ``transport`` uses both.

    ``annotations`` are published on the Node together with those that describe the certificate.
    """

    def __init__(self, data_dir: Path, transport: HttpTransport, clock: Clock, annotations: dict[str, str]) -> None:
        self._annotations = annotations
        self._data_dir = data_dir
        self._transport = transport
        self._clock = clock
        membership = membership_file.read_membership(data_dir)
        assert membership is not None, "a node that starts has joined"
        self._name, self._cluster = membership.name, membership.cluster
        self._pair = CertKeyPair(transport.access.certificate, transport.access.key)
        self._published_annotations: dict[str, str] = {}
        self._retry_at = 0.0
        self.is_renewal_pending = False
        """Whether the certificate was due at the last check, and has not been renewed."""

    def get_authorities(self) -> str:
        """The authorities (PEM) whose client certificates the kubelet's port accepts."""
        return self._cluster.client_authorities or self._cluster.authority

    async def renew_if_due(self) -> None:
        """Adopt the cluster's current authorities, and renew the certificate if it needs that.

        Raises ``JoinError``, ``OSError`` and the client's errors.
        """
        access = self._transport.access
        urls = [access.server, *access.others]
        cluster, server_time = await asyncio.to_thread(refresh_cluster_info, urls, self._cluster.authority)
        await self._adopt_authorities(cluster)
        now = server_time or self._clock.time()  # Only the server's clock decides whether the certificate is valid.
        not_before, not_after = read_validity(self._pair.certificate)
        is_valid = not_before <= now < not_after
        is_due = not is_valid or now >= renewal_time(self._pair.certificate) or not self._has_current_issuer()
        self.is_renewal_pending = is_due
        if is_due and (not is_valid or self._clock.monotonic() >= self._retry_at):
            await self._renew_certificate(use_recovery_token=not is_valid)
            self.is_renewal_pending = False

    async def publish_annotations(self) -> None:
        """Record on the Node which certificate it uses. Raises the client's errors."""
        not_before, _ = read_validity(self._pair.certificate)
        annotations = self._annotations | {CERTIFICATE_START_ANNOTATION: f"{not_before:.0f}"}
        if self._cluster.signing_authority and self._has_current_issuer():
            annotations[SIGNING_AUTHORITY_ANNOTATION] = compute_ca_hash(self._cluster.signing_authority)
        if annotations != self._published_annotations:
            await Client(self._transport).patch(NODES, self._name, document={"metadata": {"annotations": annotations}})
            self._published_annotations = annotations

    def _has_current_issuer(self) -> bool:
        return is_issued_by(self._pair.certificate, self._cluster.signing_authority or self._cluster.authority)

    async def _adopt_authorities(self, cluster: ClusterInfo) -> None:
        updated = self._cluster.replace_authorities(cluster)
        membership = None if updated == self._cluster else membership_file.read_membership(self._data_dir)
        if membership is None:
            return
        stored = msgspec.structs.replace(membership, cluster=membership.cluster.replace_authorities(cluster))
        membership_file.write_membership(self._data_dir, stored)
        has_changed, self._cluster = updated.authority != self._cluster.authority, updated
        if has_changed:
            await self._transport.replace_credentials(updated.authority.encode(), *self._pair)

    async def _renew_certificate(self, *, use_recovery_token: bool) -> None:
        access = self._transport.access
        if use_recovery_token:
            access = msgspec.structs.replace(access, certificate=b"", key=b"", token=create_recovery_token(self._pair))
        transport = HttpTransport(access, timeout_seconds=REQUEST_SECONDS)
        try:
            renewed = await request_certificate(Client(transport), self._name, self._clock)
        except JoinError:
            self._retry_at = self._clock.monotonic() + RETRY_SECONDS
            raise
        finally:
            await transport.close()
        renewed.save(self._data_dir / FOLDER, CLIENT_CERT_NAME)
        self._pair = renewed
        await self._transport.replace_credentials(self._cluster.authority.encode(), *renewed)
        log.info("the certificate of this node is renewed")


class CertificateRenewer(Actor):
    """Checks ``credentials`` regularly and after a jump of the clock. Calls ``leave`` if the node was removed."""

    def __init__(self, credentials: NodeCredentials, leave: Callable[[], None]) -> None:
        self._credentials = credentials
        self._leave = leave
        self._problem = ""

    async def start(self) -> None:
        self.context.system.clock_jumps.add_listener(self._request_check)
        self.context.send_every(CHECK_SECONDS, CheckCertificate())
        self._request_check()

    async def stop(self, exit: object) -> None:
        self.context.system.clock_jumps.remove_listener(self._request_check)

    def _request_check(self, jump_seconds: float = 0.0) -> None:
        self.context.ref.tell_nowait(CheckCertificate())

    async def receive(self, message: CheckCertificate) -> None:
        try:
            await self._credentials.renew_if_due()
            await self._credentials.publish_annotations()
            if not self._credentials.is_renewal_pending:
                self._problem = ""
                RENEWAL.report_success()
            elif self._problem:  # The next request waits for ``RETRY_SECONDS``.
                RENEWAL.report_failure(self._problem)
        except ServerUnreachable, TransportError:
            return  # The kubelet already reports an unreachable API server.
        except (JoinError, StatusError, OSError) as failure:
            if str(failure) != self._problem:
                self.context.log.warning("the certificate of this node was not renewed", reason=str(failure))
            self._problem = str(failure)
            RENEWAL.report_failure(failure)
            if isinstance(failure, StatusError) and failure.code == 403 and NODE_REMOVED_MESSAGE in failure.message:
                self._leave()


def renewal_time(certificate: bytes) -> float:
    """When to renew a certificate (PEM), in Unix seconds."""
    not_before, not_after = read_validity(certificate)
    return not_after - min(not_after - not_before, CERT_DAYS * DAY_SECONDS) * (1 - RENEWAL_FRACTION)
