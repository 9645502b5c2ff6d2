"""Finds out whether the cluster still accepts this node, and follows the cluster into a new incarnation."""

import asyncio
from collections.abc import Callable, Sequence
from pathlib import Path

from msgspec.structs import replace

from actors import Actor, Tell
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import NODES, SERVICES
from orchestrator.client.nodes.incarnation import FIRST_INCARNATION
from orchestrator.client.nodes.joining import NODE_REMOVED_MESSAGE, ClusterInfo
from orchestrator.client.protocol import Options
from orchestrator.client.requests import list_
from orchestrator.daemon.joining.discovery import ServerReport, probe_server
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.daemon.joining.membership_file import (
    Membership,
    format_rejoin_hint,
    load_node_access,
    read_certified_name,
    read_last_membership,
    read_membership,
    write_membership,
)
from orchestrator.pki.inspection import is_issued_by

CHECK_SECONDS = 5.0
FOLLOWED_SETTINGS = {
    "version": "kubernetes_version",
    "requires_pulls": "requires_pulls",
    "encrypts_secrets": "encrypts_secrets",
}
"""The fields of ``ClusterInfo`` that a node follows, by their names in ``NodeConfig``."""


def accepts_credentials(report: ServerReport, certificate: bytes) -> bool:
    """Whether the node trusts the server, and the server trusts the issuer of the node's certificate."""
    cluster = report.cluster
    return report.is_verified and is_issued_by(certificate, cluster.client_authorities or cluster.authority)


def has_later_incarnation(cluster: ClusterInfo, membership: Membership) -> bool:
    return (cluster.incarnation or FIRST_INCARNATION).began > (
        membership.cluster.incarnation or FIRST_INCARNATION
    ).began


def find_server(membership: Membership, urls: Sequence[str], certificate: bytes) -> ServerReport | None:
    """The first server of the node's cluster that accepts the node, or else one that does not. Blocking."""
    refusing_server = None
    for url in urls:
        report = probe_server(url, membership.cluster.authority)
        if report is not None and membership.belongs_to(report.cluster):
            if accepts_credentials(report, certificate):
                return report
            refusing_server = refusing_server or report
    return refusing_server


def explain_refused_credentials(report: ServerReport | None, membership: Membership, certificate: bytes) -> str:
    """Why the node and the server have no keys in common, and the remedy; "" if they have, or if there is no server."""
    if report is None or accepts_credentials(report, certificate):
        return ""
    reason = "has missed a rotation of the cluster's keys"
    if report.cluster.incarnation and has_later_incarnation(report.cluster, membership):
        reason = f"has other keys than the cluster has had since {report.cluster.incarnation.format_origin()}"
    return f"node {membership.name} {reason}; {format_rejoin_hint(report.url)}"


def must_join_again(data_dir: Path, url: str, cluster: ClusterInfo) -> bool:
    """Whether the node in ``data_dir`` belongs to ``cluster``, but cannot go on as it is. Blocking."""
    membership = read_last_membership(data_dir)
    if membership is None:
        return bool(read_certified_name(data_dir, cluster))
    if not membership.belongs_to(cluster):
        return False
    try:
        certificate = load_node_access(data_dir, membership).certificate
    except JoinError:
        return True
    is_leaving = read_membership(data_dir) is None
    if is_leaving or membership.refusal or has_later_incarnation(cluster, membership):
        return True
    report = find_server(membership, [url], certificate)
    return report is not None and not accepts_credentials(report, certificate)


async def update_membership_state(data_dir: Path, transport: HttpTransport) -> Membership | None:
    """Ask the cluster, and store its ID, incarnation and settings, and why it refuses the node. Returns the result.

    Returns None if no server answers, or if the node is leaving the cluster. Raises ``OSError``, and ``JoinError`` if
    the releases of the node and the server are too far apart.
    """
    membership, access = read_membership(data_dir), transport.access
    if membership is None:
        return None
    report = await asyncio.to_thread(find_server, membership, [access.server, *access.others], access.certificate)
    if report is None:
        return None
    if report.is_verified and (gap := report.cluster.explain_release_gap(report.url)):
        raise JoinError(gap)
    cluster, refusal = report.cluster, explain_refused_credentials(report, membership, access.certificate)
    is_adopted = not refusal and (has_later_incarnation(cluster, membership) or not membership.cluster.id)
    if is_adopted and cluster.incarnation and has_later_incarnation(cluster, membership):
        try:
            is_adopted = await _is_node_known(Client(transport), membership.name)
        except StatusError, TransportError:
            return None
        if not is_adopted:
            reason = f"is not part of the cluster since {cluster.incarnation.format_origin()}"
            refusal = f"node {membership.name} {reason}; {format_rejoin_hint(report.url)}"
    if (stored := read_membership(data_dir)) is None:
        return None
    known = replace(stored.cluster, id=cluster.id, incarnation=cluster.incarnation) if is_adopted else stored.cluster
    if not refusal:
        known = replace(known, **{name: getattr(cluster, name) for name in FOLLOWED_SETTINGS.values()})
    if (updated := replace(stored, cluster=known, refusal=refusal)) != stored:
        write_membership(data_dir, updated)
    return updated


def get_node_overrides(cluster: ClusterInfo) -> dict[str, object]:
    """The fields of ``NodeConfig`` that follow the settings of the cluster's API server."""
    return {field: getattr(cluster, name) for field, name in FOLLOWED_SETTINGS.items()}


async def _is_node_known(client: Client, name: str) -> bool:
    """Whether the state has the Node and the roles of joined nodes. Raises the client's errors."""
    try:
        await client.get(NODES, name)
        await client.request(list_(SERVICES, "", Options(limit=1)))
    except StatusError as error:
        if error.code not in (403, 404) or NODE_REMOVED_MESSAGE in error.message:
            raise
        return False
    return True


class _CheckServer(Tell, wire_name="orchestrator.daemon.joining.membership_check._CheckServer"):
    """A timer message."""


class MembershipWatcher(Actor):
    """Logs why the cluster refuses the node. Calls ``restart`` for a new incarnation, which may lack the node's latest
    registration, and for other settings that the node takes from its cluster."""

    def __init__(
        self, data_dir: Path, transport: HttpTransport, membership: Membership, restart: Callable[[], None]
    ) -> None:
        self._data_dir = data_dir
        self._transport = transport
        self._membership = membership
        self._restart = restart
        self._refusal = ""

    async def start(self) -> None:
        self.context.send_after(CHECK_SECONDS, _CheckServer())

    async def receive(self, message: _CheckServer) -> None:
        self.context.task(self._check_membership(), "check")

    async def _check_membership(self) -> None:
        updated = None
        try:
            updated = await update_membership_state(self._data_dir, self._transport)
        except OSError:
            pass  # The next check stores the result. The kubelet reports a full disk.
        except JoinError as error:
            if str(error) != self._refusal:
                self.context.log.error("this node does not fit its cluster's release", reason=str(error))
            self._refusal = str(error)
        if updated is not None:
            if updated.refusal not in ("", self._refusal):
                self.context.log.error("this node must join again", reason=updated.refusal)
            self._refusal = updated.refusal
            if has_later_incarnation(updated.cluster, self._membership):
                self.context.log.warning("the state of the cluster has gone back, so the node registers again")
                self._restart()
            elif get_node_overrides(updated.cluster) != get_node_overrides(self._membership.cluster):
                self._restart()
        self.context.send_after(CHECK_SECONDS, _CheckServer())
