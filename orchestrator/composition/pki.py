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

from orchestrator.apimachinery.addresses import networks_of
from orchestrator.apiserver import certs
from orchestrator.apiserver.aggregation.front_proxy import CLIENT_NAME, FrontProxy
from orchestrator.apiserver.tokens import Tokens
from orchestrator.composition.entrance import ADMIN, ADMIN_GROUPS
from orchestrator.composition.membership import system_name
from orchestrator.daemon import machine
from orchestrator.daemon.config import ClusterConfig

FRONT_PROXY = ("front-proxy-ca", "front-proxy-client")
SHARED = (
    *("ca.crt", "ca.key", "admin.crt", "admin.key", "tokens.key"),
    *(f"{name}.{end}" for name in FRONT_PROXY for end in ("crt", "key")),
)
LOOPBACK = ("127.0.0.1", "localhost", "::1")


@dataclass(frozen=True, slots=True)
class Pki:
    """``ca_certificate`` is the PEM text by which clients verify the server."""

    ca_certificate: str
    tls: ssl.SSLContext
    tokens: Tokens
    kubeconfig: str
    authority: certs.Pair | None
    """The certificate authority; None if the cluster signs no certificates."""
    front_proxy: FrontProxy | None


def prepare(config: ClusterConfig, url: str, now: float) -> Pki:
    """Load the keys in ``<data_dir>/pki`` and create missing ones. ``url`` is the address in the kubeconfig."""
    assert config.data_dir is not None
    assert config.listen is not None
    folder = config.data_dir / "pki"
    folder.mkdir(parents=True, exist_ok=True, mode=0o700)
    moment = datetime.datetime.fromtimestamp(now, datetime.UTC)
    ca = _authority(folder, moment)
    hosts = _serving_hosts(config)
    serving = _pair(folder, f"serving-{_word(hosts)}", lambda: certs.make_serving(ca, moment, hosts))
    if config.member:
        name = system_name(config.member)
        _pair(folder, name, lambda: certs.make_node(ca, moment, name))
    admin = _pair(folder, "admin", lambda: certs.make_client(ca, moment, ADMIN, ADMIN_GROUPS))
    issuer = f"https://kubernetes.default.svc.{config.cluster_domain}"
    return Pki(
        ca.certificate.decode(),
        certs.server_context(serving, ca, folder),
        Tokens(_signing_key(folder), issuer),
        json.dumps(certs.kubeconfig(url, ca, admin), indent=2) + "\n",
        ca,
        _front_proxy(folder, moment),
    )


def _front_proxy(folder: Path, moment: datetime.datetime) -> FrontProxy:
    """Load or create the front proxy's keys.

    It has a separate CA, so that a certificate from the cluster's CA cannot be used to act as a front proxy.
    """
    authority, client = FRONT_PROXY
    ca = _pair(folder, authority, lambda: certs.make_ca(moment, authority))
    pair = _pair(folder, client, lambda: certs.make_client(ca, moment, CLIENT_NAME))
    return FrontProxy(ca.certificate.decode(), pair.certificate, pair.key)


def kubelet_context(config: ClusterConfig, authority: certs.Pair, node: str, address: str) -> ssl.SSLContext:
    """The TLS context of a kubelet's port. Its certificate is created once for each address."""
    assert config.data_dir is not None
    folder, hosts = config.data_dir / "pki", [node, address]
    moment = datetime.datetime.now(datetime.UTC)
    user, groups = f"system:node:{node}", ("system:nodes",)
    name = f"kubelet-{node}-{_word(hosts)}"
    serving = _pair(folder, name, lambda: certs.make_serving(authority, moment, hosts, user, groups))
    return certs.server_context(serving, authority, folder, name)


def make_aside(config: ClusterConfig, url: str, now: float) -> Callable[[], object]:
    """Create missing keys in a child process, while this one continues. ``cryptography`` would keep 12 MB of this
    process's memory.

    Call it before any thread starts. The returned function waits for the child. If the child fails, ``prepare`` meets
    the same error again.
    """
    assert config.data_dir is not None
    assert config.listen is not None
    folder = config.data_dir / "pki"
    serving = f"serving-{_word(_serving_hosts(config))}"
    if all((folder / name).exists() for name in (*SHARED, f"{serving}.key")):
        return lambda: None
    child = os.fork()
    if child:
        return lambda: os.waitpid(child, 0)
    try:
        prepare(config, url, now)
    finally:
        os._exit(0)  # skips exit handlers and buffers, which belong to the parent


def share(source: Path, target: Path, now: float) -> None:
    """Copy the keys that all members share to the data directory of one member, and create missing ones."""
    moment = datetime.datetime.fromtimestamp(now, datetime.UTC)
    for folder in (source / "pki", target / "pki"):
        folder.mkdir(parents=True, exist_ok=True, mode=0o700)
    ca = _authority(source / "pki", moment)
    _pair(source / "pki", "admin", lambda: certs.make_client(ca, moment, ADMIN, ADMIN_GROUPS))
    _signing_key(source / "pki")
    _front_proxy(source / "pki", moment)
    for name in SHARED:
        if not (target / "pki" / name).exists():
            certs.write_secret(target / "pki" / name, (source / "pki" / name).read_bytes())


def prepare_member(authority: Path, folder: Path, member: int, now: float) -> None:
    """Create the certificate by which a member identifies itself, signed by the authority in ``authority``."""
    name = system_name(member)
    if all((folder / file).exists() for file in ("ca.crt", f"{name}.crt", f"{name}.key")):
        return
    moment = datetime.datetime.fromtimestamp(now, datetime.UTC)
    for one in (authority, folder):
        one.mkdir(parents=True, exist_ok=True, mode=0o700)
    ca = _authority(authority, moment)
    if not (folder / "ca.crt").exists():
        certs.write_secret(folder / "ca.crt", ca.certificate)
    _pair(folder, name, lambda: certs.make_node(ca, moment, name))


def first_address(cidr: str) -> str:
    """The address of the Service ``kubernetes``: the first of the range."""
    return str(networks_of(cidr)[0][1])


def _serving_hosts(config: ClusterConfig) -> list[str]:
    assert config.listen is not None
    hosts = _hosts(config.listen[0], config.tls_names)
    return certs.serving_hosts(first_address(config.service_cidr), config.cluster_domain, hosts)


def _hosts(listen: str, more: Sequence[str]) -> list[str]:
    """The host names for the server's certificate. If it listens on all addresses, all the machine's names count."""
    own = machine.names() if listen in ("0.0.0.0", "::", "") else [listen]
    return list(dict.fromkeys([*LOOPBACK, *own, *more]))


def _word(hosts: list[str]) -> str:
    return hashlib.sha256(" ".join(sorted(hosts)).encode()).hexdigest()[:12]


def _authority(folder: Path, moment: datetime.datetime) -> certs.Pair:
    """Load or create the certificate authority. A file lock ensures that only one member creates it."""
    found = certs.Pair.load(folder, "ca")
    if found is not None:
        return found
    lock = os.open(folder / "ca.lock", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)
        return _pair(folder, "ca", lambda: certs.make_ca(moment))
    finally:
        os.close(lock)


def _pair(folder: Path, name: str, make: Callable[[], certs.Pair]) -> certs.Pair:
    found = certs.Pair.load(folder, name)
    if found is not None:
        return found
    made = make()
    made.save(folder, name)
    return made


def _signing_key(folder: Path) -> bytes:
    path = folder / "tokens.key"
    if not path.exists():
        certs.write_secret(path, certs.key_pem(certs.new_key()))
    return path.read_bytes()
