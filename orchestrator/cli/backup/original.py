"""The cluster that a backup was taken from: finds its members that still run, and stops them on request."""

import socket
import tempfile
import time
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import msgspec

from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apiserver.storage import to_encoded_object
from orchestrator.client.nodes.incarnation import FIRST_INCARNATION, Incarnation
from orchestrator.cluster.config import DEFAULT_PORT
from orchestrator.cluster.host.addresses import is_loopback_host
from orchestrator.cluster.incarnation.fence import list_succession_protocols
from orchestrator.cluster.incarnation.gate import ID_KEY, decode_cluster_id
from orchestrator.cluster.incarnation.record import read_incarnation_record
from orchestrator.cluster.keys import ensure_member_certificate
from orchestrator.cluster.members.etcd_group import GROUP
from orchestrator.cluster.members.location import parse_peer_address
from orchestrator.cluster.members.roster import ROSTER_KEY, Roster
from orchestrator.cluster.membership import load_member_tls
from orchestrator.daemon.predecessors import find_predecessors
from orchestrator.daemon.service_range_gate import DEFAULT_RANGE_KEY
from orchestrator.pki.errors import PkiError
from orchestrator.store.backup import read_snapshot_values

CONNECT_SECONDS = 5.0
STOP_SECONDS = 30.0
"""How long the command waits for members to stop. Their pods may take longer."""
POLL_SECONDS = 0.5


class OriginalCluster(NamedTuple):
    id: str
    members: dict[str, tuple[str, int]]
    """The host and the port at which each member accepts other members, by the URL of its API server."""
    service_range: str = ""
    numbers: frozenset[int] = frozenset()
    """The numbers that members have or had, except for 1, which the restored server takes."""


def read_original_cluster(snapshot: Path) -> OriginalCluster:
    keys = (ID_KEY, ROSTER_KEY, GROUP.key, DEFAULT_RANGE_KEY)
    values = {value.key: value for value in read_snapshot_values(snapshot)[0] if value.key in keys}
    roster = msgspec.json.decode(values[ROSTER_KEY].parts[0], type=Roster) if ROSTER_KEY in values else {}
    members = {}
    for record in roster.values():
        if record.address:
            host, port = parse_peer_address(record.address)
            if record.url or not is_loopback_host(host):  # The oldest backups have no URLs.
                members[record.url or f"https://{format_url_host(host)}:{DEFAULT_PORT}"] = host, port
    cluster_id = decode_cluster_id(values.get(ID_KEY))
    ranges = values.get(DEFAULT_RANGE_KEY)
    service_range = to_encoded_object(ranges).decode()["spec"]["cidrs"][0] if ranges else ""
    group = GROUP.decode(values.get(GROUP.key))
    numbers = frozenset((*roster, *group.members, *group.removed)) - {1}
    return OriginalCluster(cluster_id, members, service_range, numbers)


def check_original_members(data_dir: Path, original: OriginalCluster, *, stop: bool) -> list[str]:
    """Find the members that still run beside the cluster restored in ``data_dir``. Returns notes for the user."""
    running = found = _find_running_members(data_dir, original)
    if stop:
        asked = {url for url in found if _announce_succession(data_dir, original.members[url], found[url])}
        deadline = time.monotonic() + STOP_SECONDS
        while not asked.isdisjoint(running) and time.monotonic() < deadline:
            time.sleep(POLL_SECONDS)
            running = _find_running_members(data_dir, original)
    notes = []
    if stopped := [url for url in found if url not in running]:
        notes.append(f"the original members at {', '.join(stopped)} have stopped for good")
    if running:
        option = "" if stop else ", or restore with --stop-members"
        notes.append(
            f"warning: the original members at {', '.join(running)} still run, so two clusters may accept writes; "
            f"unless this is a test, run `podium down` on those machines{option}"
        )
    if stop and (silent := [url for url in original.members if url not in found]):
        notes.append(f"no original member answers at {', '.join(silent)}; such a member must not start again")
    return notes


def _find_running_members(data_dir: Path, original: OriginalCluster) -> dict[str, Incarnation | None]:
    """The incarnation of each member that answers, by its URL."""
    record = read_incarnation_record(data_dir)
    assert record is not None, "the restore has written it"
    reports = find_predecessors(data_dir, record, original.members)
    return {report.url: report.cluster.incarnation for report in reports}


def _announce_succession(data_dir: Path, address: tuple[str, int], incarnation: Incarnation | None) -> bool:
    """Connect as a member of the successor of ``incarnation``. Returns whether the member has understood that."""
    with tempfile.TemporaryDirectory(dir=data_dir / "pki") as folder, suppress(OSError, PkiError):
        ensure_member_certificate(data_dir / "pki", Path(folder), 1, time.time())
        context = load_member_tls(Path(folder), 1).context(server=False)
        context.set_alpn_protocols(list_succession_protocols(incarnation or FIRST_INCARNATION))
        with context.wrap_socket(socket.create_connection(address, CONNECT_SECONDS)) as connection:
            protocol = connection.selected_alpn_protocol()
            connection.recv(1)  # In TLS 1.3, the server checks the certificate after the client's handshake has ended.
            return protocol is not None
    return False
