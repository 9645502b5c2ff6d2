"""The cluster's keys as a process uses them: which certificates it needs, and their current contents in memory.

``pki.key_directory`` creates and renews the files, and ``renewal`` repeats the check while the cluster runs.
"""

import hashlib
import json
import os
import ssl
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from actors.remoting.reloading import ReloadingContext
from orchestrator.apimachinery.addresses import parse_networks
from orchestrator.apiserver.aggregation.front_proxy import CLIENT_NAME, FrontProxy
from orchestrator.apiserver.authentication.tokens import TokenSigner
from orchestrator.apiserver.flags import list_alpn_protocols, read_issuer_settings
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.early_listener import ADMIN, ADMIN_GROUPS
from orchestrator.cluster.host import addresses
from orchestrator.cluster.membership import format_system_name
from orchestrator.occurrences import log_occurrence
from orchestrator.pki import certificates
from orchestrator.pki.certificates import CertKeyPair
from orchestrator.pki.inspection import CertificateSpec, find_renewal_reason
from orchestrator.pki.key_directory import KEYRING_FILE, Inventory, KeyDirectory, issue_certificate
from orchestrator.pki.keyring import AUTHORITIES, CLUSTER_CA, FRONT_PROXY_CA, TOKENS, KeyEntry, Keyring
from orchestrator.pki.signing_keys import SigningKeyFeed, SigningKeys
from orchestrator.pki.tls import TransientCertificate, build_renewing_context
from orchestrator.private_files import create_private_directory, write_private_file

ADMIN_SPEC = CertificateSpec("admin", "client", ADMIN, ADMIN_GROUPS, exported=True)
FRONT_PROXY_SPEC = CertificateSpec("front-proxy-client", "client", CLIENT_NAME, authority=FRONT_PROXY_CA)
"""The front proxy has a separate CA, so that a certificate from the cluster's CA cannot act as a front proxy."""
SHARED_FILES = (
    *(f"{name}.{end}" for name in (*AUTHORITIES, ADMIN_SPEC.name, FRONT_PROXY_SPEC.name) for end in ("crt", "key")),
    f"{TOKENS}.key",
)
LOOPBACK = ("127.0.0.1", "localhost", "::1")


@dataclass(frozen=True, slots=True)
class KeySnapshot:
    """The contents of the key directory at one moment."""

    inventory: Inventory
    keyring: Keyring
    tls: ssl.SSLContext
    admin: CertKeyPair
    front_proxy_client: CertKeyPair


@dataclass(slots=True)
class Pki:
    """The current keys and certificates of a cluster. Renewals change the fields, so components read them at each use.

    ``ca_certificate`` is the PEM text by which clients verify the server.
    """

    ca_certificate: str
    tls: ssl.SSLContext
    tokens: TokenSigner
    kubeconfig: str
    authority: CertKeyPair | None
    """The certificate authority that signs requests; None if the cluster signs no certificates."""
    front_proxy: FrontProxy | None
    url: str = ""
    """The address of the server in ``kubeconfig``."""
    client_authorities: str = ""
    """The authorities whose client certificates are accepted, as PEM."""
    founding_authority: str = ""
    expiries: dict[str, float] = field(default_factory=dict)
    retired_issuers: set[object] = field(default_factory=set)
    """The subjects of the authorities that were retired while this process ran, as ``ssl`` reports subjects."""
    retirement_listeners: list[Callable[[set[object]], None]] = field(default_factory=list)
    """Called after a key was retired, with the subjects of the authorities that remain."""
    feed: SigningKeyFeed = field(default_factory=SigningKeyFeed)
    snapshot: KeySnapshot | None = None
    """None if the keys do not come from a key directory."""

    def get_serving_authority(self) -> KeyEntry:
        """The authority that signs the certificates which Podium presents."""
        assert self.snapshot is not None
        return self.snapshot.keyring.entries[CLUSTER_CA][0]

    def adopt_snapshot(self, snapshot: KeySnapshot) -> None:
        """Use the keys of ``snapshot`` from now on."""
        keyring, client = snapshot.keyring, snapshot.front_proxy_client
        has_retired_keys = self.snapshot is not None and self.snapshot.keyring.retired != keyring.retired
        if self.snapshot is not None:
            self.retired_issuers |= _list_issuers(self.snapshot.tls)
            self.retired_issuers -= _list_issuers(snapshot.tls)
        self.snapshot, self.expiries = snapshot, snapshot.inventory.expiries
        self.ca_certificate, self.client_authorities = keyring.format_bundle(), keyring.format_authorities()
        self.authority, self.founding_authority = keyring.entries[CLUSTER_CA][-1].pair, keyring.founding_authority
        self.tokens.replace_keys([entry.key.encode() for entry in keyring.entries[TOKENS]])
        assert self.front_proxy is not None
        self.front_proxy.replace_credentials(keyring.format_authorities(FRONT_PROXY_CA), *client)
        kubeconfig = certificates.build_kubeconfig(
            self.url, CertKeyPair(self.ca_certificate.encode(), b""), snapshot.admin
        )
        self.kubeconfig = json.dumps(kubeconfig, indent=2) + "\n"
        token_key_id = self.tokens.key_id if keyring.entries[TOKENS][-1].generation else ""
        self.feed.publish(SigningKeys(self.ca_certificate, token_key_id))
        for listener in self.retirement_listeners if has_retired_keys else ():
            listener(_list_issuers(snapshot.tls))


def list_certificate_specs(config: ClusterConfig) -> list[CertificateSpec]:
    """The certificates that a daemon keeps in its key directory. The first is that of the API server."""
    hosts = _list_serving_hosts(config)
    serving = CertificateSpec(
        f"serving-{_hash_hosts(hosts)}", "server", "kube-apiserver", hosts=tuple(sorted(set(hosts)))
    )
    return [serving, ADMIN_SPEC, FRONT_PROXY_SPEC, *([_build_member_spec(config.member)] if config.member else [])]


def load_or_create_pki(config: ClusterConfig, url: str, now: float) -> Pki:
    """Load the keys in ``<data_dir>/pki``, and create or renew them as needed. Raises ``PkiError`` and ``OSError``.

    ``url`` is the address in the kubeconfig.
    """
    snapshot = renew_keys(config, now)
    assert snapshot is not None

    def get_tls_context() -> ssl.SSLContext:
        return snapshot.tls if pki is None or pki.snapshot is None else pki.snapshot.tls

    pki: Pki | None = None
    tokens = TokenSigner(
        b"", f"https://kubernetes.default.svc.{config.cluster_domain}", read_issuer_settings(config.apiserver)
    )
    pki = Pki("", ReloadingContext(get_tls_context), tokens, "", None, FrontProxy("", b"", b""), url)
    pki.adopt_snapshot(snapshot)
    return pki


def renew_keys(config: ClusterConfig, now: float, loaded: KeySnapshot | None = None) -> KeySnapshot | None:
    """Check and renew the key directory, and return its contents; None if ``loaded`` is still current. Blocking."""
    directory, specs = open_key_directory(config), list_certificate_specs(config)
    if loaded is not None:
        directory.require_shared_keys()
    with directory.lock():
        if loaded is not None and directory.is_current(loaded.inventory, specs, now):
            return None
        inventory = directory.read_inventory()
        if inventory is None or not directory.is_current(inventory, specs, now):
            previous, inventory = inventory, directory.renew(specs, now)
            if loaded is None and previous is not None and previous.expiries != inventory.expiries:
                log_occurrence("certificates are renewed")  # After the start, ``KeyRenewer`` logs this.
        keyring = directory.read_keyring()
        tls = certificates.create_server_context(keyring.format_authorities())
        tls.set_alpn_protocols(list_alpn_protocols(config.apiserver))
        tls.load_cert_chain(directory.path / f"{specs[0].name}.crt", directory.path / f"{specs[0].name}.key")
        admin, client = (CertKeyPair.load(directory.path, spec.name) for spec in (ADMIN_SPEC, FRONT_PROXY_SPEC))
    assert admin is not None
    assert client is not None
    return KeySnapshot(inventory, keyring, tls, admin, client)


def open_key_directory(config: ClusterConfig) -> KeyDirectory:
    assert config.data_dir is not None
    return KeyDirectory(config.data_dir / "pki")


def build_kubelet_tls_context(pki: Pki, node: str, address: str) -> ssl.SSLContext:
    """The TLS context of the port of a kubelet in this process."""
    spec = CertificateSpec("kubelet", "server", f"system:node:{node}", ("system:nodes",), (node, address))
    return build_renewing_context(TransientCertificate(spec, pki.get_serving_authority), lambda: pki.client_authorities)


def build_component_tls_context(pki: Pki, component: str) -> ssl.SSLContext:
    """The TLS context of the port at which a component of the control plane serves its metrics."""
    spec = CertificateSpec(component, "server", component, hosts=("localhost", "127.0.0.1"))
    return build_renewing_context(TransientCertificate(spec, pki.get_serving_authority), lambda: pki.client_authorities)


def create_keys_in_subprocess(config: ClusterConfig, url: str, now: float) -> Callable[[], object]:
    """Create and renew keys in a child process, while this one continues. ``cryptography`` would keep 12 MB of this
    process's memory.

    Call it before any thread starts. The returned function waits for the child. If the child fails,
    ``load_or_create_pki`` meets the same error again.
    """
    directory = open_key_directory(config)
    with suppress(OSError):
        inventory = directory.read_inventory()
        if inventory is not None and directory.is_current(inventory, list_certificate_specs(config), now):
            return lambda: None
    child = os.fork()
    if child:
        return lambda: os.waitpid(child, 0)
    try:
        renew_keys(config, now)
    finally:
        os._exit(0)  # skips exit handlers and buffers, which belong to the parent


def list_shared_files(folder: Path) -> list[str]:
    """The names of the files in a key directory that a new member needs."""
    return [*([KEYRING_FILE] if (folder / KEYRING_FILE).exists() else []), *SHARED_FILES]


def read_shared_files(config: ClusterConfig) -> dict[str, str]:
    """The text of each file that a new member needs, by its name. Blocking."""
    directory = open_key_directory(config)
    with directory.lock():
        return {name: (directory.path / name).read_text() for name in list_shared_files(directory.path)}


def copy_shared_keys(source: Path, target: Path, now: float) -> None:
    """Copy the keys that all members share to the data directory of a new member, and create missing ones."""
    source_keys, target_keys = KeyDirectory(source / "pki"), KeyDirectory(target / "pki")
    with target_keys.lock():
        missing = [name for name in SHARED_FILES if not (target_keys.path / name).exists()]
        if not missing or (target_keys.path / KEYRING_FILE).exists():
            return  # A member with a keyring recreates its other files by itself.
        with source_keys.lock():
            source_keys.renew([ADMIN_SPEC, FRONT_PROXY_SPEC], now)
            for name in list_shared_files(source_keys.path):
                if not (target_keys.path / name).exists():
                    write_private_file(target_keys.path / name, (source_keys.path / name).read_bytes())


def ensure_member_certificate(authority: Path, folder: Path, member: int, now: float) -> None:
    """Create or renew the certificate by which a store member identifies itself, signed by the authority in
    ``authority``. A member that was given its certificate without the authority's key keeps the certificate."""
    spec, directory = _build_member_spec(member), KeyDirectory(authority)
    pair = CertKeyPair.load(folder, spec.name)
    if pair is not None and (folder / "ca.crt").exists() and not (authority / "ca.key").exists():
        return
    with directory.lock():
        issuer, authorities = directory.load_cluster_authority(now)
        create_private_directory(folder)
        if not (folder / "ca.crt").exists() or (folder / "ca.crt").read_text(errors="replace") != authorities:
            write_private_file(folder / "ca.crt", authorities.encode())
        if find_renewal_reason(pair, spec, issuer.certificate, now):
            issue_certificate(spec, issuer, now).save(folder, spec.name)


def get_api_service_address(cidr: str) -> str:
    """The address of the Service ``kubernetes``: the first of the range."""
    return str(parse_networks(cidr)[0][1])


def _build_member_spec(member: int) -> CertificateSpec:
    name = format_system_name(member)
    return CertificateSpec(name, "member", name, hosts=(name,))


def _list_issuers(context: ssl.SSLContext) -> set[object]:
    return {authority["subject"] for authority in context.get_ca_certs()}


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
