"""The cluster's keys: its certificate authority, the certificates of server and administrator, and the token key.

They are created at the first start and read at later ones. ``cryptography`` is imported only where a key is created or
used.
"""

from __future__ import annotations

import datetime
import fcntl
import hashlib
import json
import os
import ssl
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from orchestrator.apimachinery.addresses import parse_networks
from orchestrator.apiserver.aggregation.front_proxy import CLIENT_NAME, FrontProxy
from orchestrator.apiserver.authentication.tokens import TokenSigner
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.early_listener import ADMIN, ADMIN_GROUPS
from orchestrator.cluster.host import addresses
from orchestrator.cluster.membership import format_system_name
from orchestrator.pki import certificates

FRONT_PROXY_NAMES = ("front-proxy-ca", "front-proxy-client")
SHARED_FILES = (
    *("ca.crt", "ca.key", "admin.crt", "admin.key", "tokens.key"),
    *(f"{name}.{end}" for name in FRONT_PROXY_NAMES for end in ("crt", "key")),
)
LOOPBACK = ("127.0.0.1", "localhost", "::1")


@dataclass(frozen=True, slots=True)
class Pki:
    """The keys and certificates of a cluster. ``ca_certificate`` is the PEM text by which clients verify the server."""

    ca_certificate: str
    tls: ssl.SSLContext
    tokens: TokenSigner
    kubeconfig: str
    authority: certificates.CertKeyPair | None
    """The certificate authority; None if the cluster signs no certificates."""
    front_proxy: FrontProxy | None


def load_or_create_pki(config: ClusterConfig, url: str, now: float) -> Pki:
    """Load the keys in ``<data_dir>/pki`` and create missing ones. ``url`` is the address in the kubeconfig."""
    assert config.data_dir is not None
    assert config.listen is not None
    folder = config.data_dir / "pki"
    folder.mkdir(parents=True, exist_ok=True, mode=0o700)
    timestamp = datetime.datetime.fromtimestamp(now, datetime.UTC)
    ca = _load_or_create_ca(folder, timestamp)
    hosts = _list_serving_hosts(config)
    serving = _load_or_create_pair(
        folder, f"serving-{_hash_hosts(hosts)}", lambda: certificates.make_serving_cert(ca, timestamp, hosts)
    )
    if config.member:
        name = format_system_name(config.member)
        _load_or_create_pair(folder, name, lambda: certificates.make_member_cert(ca, timestamp, name))
    admin = _load_or_create_pair(
        folder, "admin", lambda: certificates.make_client_cert(ca, timestamp, ADMIN, ADMIN_GROUPS)
    )
    issuer = f"https://kubernetes.default.svc.{config.cluster_domain}"
    return Pki(
        ca.certificate.decode(),
        certificates.build_server_tls_context(serving, ca, folder),
        TokenSigner(_load_or_create_signing_key(folder), issuer),
        json.dumps(certificates.build_kubeconfig(url, ca, admin), indent=2) + "\n",
        ca,
        _load_front_proxy_keys(folder, timestamp),
    )


def _load_front_proxy_keys(folder: Path, timestamp: datetime.datetime) -> FrontProxy:
    """Load or create the front proxy's keys.

    It has a separate CA, so that a certificate from the cluster's CA cannot be used to act as a front proxy.
    """
    authority, client = FRONT_PROXY_NAMES
    ca = _load_or_create_pair(folder, authority, lambda: certificates.make_ca(timestamp, authority))
    pair = _load_or_create_pair(folder, client, lambda: certificates.make_client_cert(ca, timestamp, CLIENT_NAME))
    return FrontProxy(ca.certificate.decode(), pair.certificate, pair.key)


def build_kubelet_tls_context(
    config: ClusterConfig, authority: certificates.CertKeyPair, node: str, address: str
) -> ssl.SSLContext:
    """The TLS context of a kubelet's port. Its certificate is created once for each address."""
    assert config.data_dir is not None
    folder, hosts = config.data_dir / "pki", [node, address]
    timestamp = datetime.datetime.now(datetime.UTC)
    user, groups = f"system:node:{node}", ("system:nodes",)
    name = f"kubelet-{node}-{_hash_hosts(hosts)}"
    serving = _load_or_create_pair(
        folder, name, lambda: certificates.make_serving_cert(authority, timestamp, hosts, user, groups)
    )
    return certificates.build_server_tls_context(serving, authority, folder, name)


def create_keys_in_subprocess(config: ClusterConfig, url: str, now: float) -> Callable[[], object]:
    """Create missing keys in a child process, while this one continues. ``cryptography`` would keep 12 MB of this
    process's memory.

    Call it before any thread starts. The returned function waits for the child. If the child fails,
    ``load_or_create_pki`` meets the same error again.
    """
    assert config.data_dir is not None
    assert config.listen is not None
    folder = config.data_dir / "pki"
    serving = f"serving-{_hash_hosts(_list_serving_hosts(config))}"
    if all((folder / name).exists() for name in (*SHARED_FILES, f"{serving}.key")):
        return lambda: None
    child = os.fork()
    if child:
        return lambda: os.waitpid(child, 0)
    try:
        load_or_create_pki(config, url, now)
    finally:
        os._exit(0)  # skips exit handlers and buffers, which belong to the parent


def copy_shared_keys(source: Path, target: Path, now: float) -> None:
    """Copy the keys that all members share to the data directory of one member, and create missing ones."""
    timestamp = datetime.datetime.fromtimestamp(now, datetime.UTC)
    for folder in (source / "pki", target / "pki"):
        folder.mkdir(parents=True, exist_ok=True, mode=0o700)
    ca = _load_or_create_ca(source / "pki", timestamp)
    _load_or_create_pair(
        source / "pki", "admin", lambda: certificates.make_client_cert(ca, timestamp, ADMIN, ADMIN_GROUPS)
    )
    _load_or_create_signing_key(source / "pki")
    _load_front_proxy_keys(source / "pki", timestamp)
    for name in SHARED_FILES:
        if not (target / "pki" / name).exists():
            certificates.write_private_file(target / "pki" / name, (source / "pki" / name).read_bytes())


def ensure_member_certificate(authority: Path, folder: Path, member: int, now: float) -> None:
    """Create the certificate by which a member identifies itself, signed by the authority in ``authority``."""
    name = format_system_name(member)
    if all((folder / file).exists() for file in ("ca.crt", f"{name}.crt", f"{name}.key")):
        return
    timestamp = datetime.datetime.fromtimestamp(now, datetime.UTC)
    for directory in (authority, folder):
        directory.mkdir(parents=True, exist_ok=True, mode=0o700)
    ca = _load_or_create_ca(authority, timestamp)
    if not (folder / "ca.crt").exists():
        certificates.write_private_file(folder / "ca.crt", ca.certificate)
    _load_or_create_pair(folder, name, lambda: certificates.make_member_cert(ca, timestamp, name))


def get_api_service_address(cidr: str) -> str:
    """The address of the Service ``kubernetes``: the first of the range."""
    return str(parse_networks(cidr)[0][1])


def _list_serving_hosts(config: ClusterConfig) -> list[str]:
    assert config.listen is not None
    hosts = _list_machine_hosts(config.listen[0], config.tls_names)
    return certificates.serving_hosts(get_api_service_address(config.service_cidr), config.cluster_domain, hosts)


def _list_machine_hosts(listen: str, extra_names: Sequence[str]) -> list[str]:
    """The host names for the server's certificate. If it listens on all addresses, all the machine's names count."""
    machine_names = addresses.list_host_names_and_addresses() if listen in ("0.0.0.0", "::", "") else [listen]
    return list(dict.fromkeys([*LOOPBACK, *machine_names, *extra_names]))


def _hash_hosts(hosts: list[str]) -> str:
    return hashlib.sha256(" ".join(sorted(hosts)).encode()).hexdigest()[:12]


def _load_or_create_ca(folder: Path, timestamp: datetime.datetime) -> certificates.CertKeyPair:
    """Load or create the certificate authority. A file lock ensures that only one member creates it."""
    existing = certificates.CertKeyPair.load(folder, "ca")
    if existing is not None:
        return existing
    lock = os.open(folder / "ca.lock", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)
        return _load_or_create_pair(folder, "ca", lambda: certificates.make_ca(timestamp))
    finally:
        os.close(lock)


def _load_or_create_pair(
    folder: Path, name: str, make: Callable[[], certificates.CertKeyPair]
) -> certificates.CertKeyPair:
    existing = certificates.CertKeyPair.load(folder, name)
    if existing is not None:
        return existing
    created = make()
    created.save(folder, name)
    return created


def _load_or_create_signing_key(folder: Path) -> bytes:
    path = folder / "tokens.key"
    if not path.exists():
        certificates.write_private_file(path, certificates.key_pem(certificates.new_key()))
    return path.read_bytes()
