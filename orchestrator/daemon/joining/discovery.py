"""Recognizes the cluster to join: the hash in the command must be that of its certificate authority. Blocking."""

import http.client
import ssl
import time
from collections.abc import Collection, Sequence
from email.utils import parsedate_to_datetime
from typing import NamedTuple
from urllib.parse import urlsplit

import msgspec

from orchestrator.client.nodes.joining import CLUSTER_INFO_PATH, ClusterInfo, compute_ca_hash, list_ca_hashes
from orchestrator.daemon.joining.errors import JoinError, ServerUnreachable
from orchestrator.pki.client_context import create_client_context
from orchestrator.pki.inspection import split_certificates

RESPONSE_TIMEOUT_SECONDS = 10.0
PROBE_SECONDS = 3.0
"""How long a start waits for a server that may be switched off."""
MAX_DOCUMENT_BYTES = 64 * 1024
MAX_SKEW_SECONDS = 300.0
"""The largest accepted clock difference to the server. Certificates are backdated by this much."""


def discover_first_reachable_server(urls: Sequence[str], ca_hash: str) -> tuple[str, ClusterInfo]:
    """The first server that answers, and the description of its cluster. Raises ``JoinError``."""
    errors = []
    for url in urls:
        try:
            return url, discover_cluster(url, ca_hash)
        except ServerUnreachable as error:
            errors.append(str(error))
    raise ServerUnreachable("; ".join(errors))


def discover_cluster(url: str, ca_hash: str) -> ClusterInfo:
    """The description of the cluster at ``url``, whose authority has the hash ``ca_hash``. Raises ``JoinError``."""
    cluster, server_time = _fetch_cluster_info(url, None)
    if server_time is not None:
        check_clock_skew(server_time - time.time())
    try:
        actual_hash = compute_ca_hash(cluster.authority)
    except ValueError as error:
        raise JoinError(f"{url} sent no certificate authority") from error
    pinned = _select_authorities(cluster.authority, {ca_hash})
    if not pinned:
        raise JoinError(
            f"{url} is not the cluster of this command: its authority has the hash {actual_hash}, expected {ca_hash}; "
            "`podium token create` there prints the right command"
        )
    cluster = _fetch_cluster_info(url, pinned)[0]
    if gap := cluster.explain_release_gap(url):
        raise JoinError(gap)
    return cluster


def fetch_unverified_authority(url: str) -> str:
    """The authority that the server claims, for a caller that trusts the network. Raises ``JoinError``."""
    return _fetch_cluster_info(url, None)[0].authority


def refresh_cluster_info(urls: Sequence[str], authorities: str) -> tuple[ClusterInfo, float | None]:
    """The current description and time of the cluster that a node knows by ``authorities``. Raises ``JoinError``.

    The node's copy of an authority may have expired. An extended authority is recognized by its key.
    """
    failure: JoinError = ServerUnreachable("the node knows no server")
    for url in urls:
        try:
            return _fetch_cluster_info(url, authorities)
        except ServerUnreachable as error:
            failure = error
        except JoinError as error:
            known_hashes = {compute_ca_hash(pem) for pem in split_certificates(authorities)}
            if pinned := _select_authorities(_fetch_cluster_info(url, None)[0].authority, known_hashes):
                return _fetch_cluster_info(url, pinned)
            failure = error
    raise failure


class ServerReport(NamedTuple):
    """What the server at ``url`` says about its cluster. ``is_verified``: a known authority vouches for the server."""

    url: str
    cluster: ClusterInfo
    is_verified: bool


def probe_server(url: str, authorities: str, retired_hashes: Collection[str] = ()) -> ServerReport | None:
    """The report of a server whose keys may differ from ``authorities``; None if there is no such server.

    A retired authority counts as known, because a restore can bring it back.
    """
    try:
        return ServerReport(url, _fetch_cluster_info(url, authorities, PROBE_SECONDS)[0], is_verified=True)
    except ServerUnreachable:
        return None
    except JoinError:
        pass
    try:
        claimed = _fetch_cluster_info(url, None, PROBE_SECONDS)[0]
        list_ca_hashes(claimed.authority)
    except JoinError, ValueError:
        return None
    if pinned := _select_authorities(claimed.authority, {*list_ca_hashes(authorities), *retired_hashes}):
        try:
            return ServerReport(url, _fetch_cluster_info(url, pinned, PROBE_SECONDS)[0], is_verified=True)
        except JoinError:
            return None
    return ServerReport(url, claimed, is_verified=False)


def _select_authorities(authorities: str, hashes: Collection[str]) -> str:
    """The certificates whose keys have one of ``hashes``. Nothing else of an unverified response may be trusted."""
    try:
        return "".join(pem for pem in split_certificates(authorities) if compute_ca_hash(pem) in hashes)
    except ValueError:
        return ""


def confirm_server(urls: Sequence[str], authority: str) -> str:
    """The first server that proves with its certificate that it belongs to the cluster of ``authority``.

    Raises ``JoinError``.
    """
    errors = []
    for url in urls:
        try:
            refresh_cluster_info([url], authority)
            return url
        except JoinError as error:
            errors.append(str(error))
    raise JoinError("; ".join(errors))


def check_clock_skew(ahead: float) -> None:
    """Raise ``JoinError`` if the clocks differ too much. The server's clock is ``ahead`` seconds ahead of ours."""
    if abs(ahead) > MAX_SKEW_SECONDS:
        way = "behind" if ahead > 0 else "ahead of"
        raise JoinError(
            f"the clock of this machine is {abs(ahead) / 60:.0f} minutes {way} the server's: set it, "
            "or the certificates are not valid"
        )


def _fetch_cluster_info(
    url: str, authorities: str | None, seconds: float = RESPONSE_TIMEOUT_SECONDS
) -> tuple[ClusterInfo, float | None]:
    """Fetch the server's description of its cluster. Returns the description and the server's time.

    If ``authorities`` is None, the server is not verified.
    """
    tls = create_client_context(authorities, verify=authorities is not None)
    parts = urlsplit(url)
    assert parts.hostname, "the command has checked it"
    connection = http.client.HTTPSConnection(parts.hostname, parts.port or 443, timeout=seconds, context=tls)
    try:
        connection.request("GET", CLUSTER_INFO_PATH)
        response = connection.getresponse()
        body = response.read(MAX_DOCUMENT_BYTES)
    except ssl.SSLCertVerificationError as error:
        raise JoinError(_explain_verification_error(url, parts.hostname, error)) from error
    except (OSError, http.client.HTTPException) as error:
        raise ServerUnreachable(f"{url} does not answer: {error or type(error).__name__}") from error
    finally:
        connection.close()
    try:
        cluster = msgspec.json.decode(body, type=ClusterInfo)
    except msgspec.DecodeError as error:
        raise JoinError(
            f"{url} is no Podium that other machines can join (HTTP {response.status}): update it first"
        ) from error
    date = response.headers.get("Date")
    return cluster, parsedate_to_datetime(date).timestamp() if date else None


def _explain_verification_error(url: str, host: str, error: ssl.SSLCertVerificationError) -> str:
    if "match" in error.verify_message:
        return f"the certificate of {url} is not for {host}: start the cluster with --tls-san {host}"
    return f"the certificate of {url} is not signed by the authority that it names: {error.verify_message}"
