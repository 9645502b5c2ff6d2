"""The files in ``pki/`` are renewed, repaired and rotated."""

import ssl
import time
from functools import partial
from pathlib import Path

import pytest

from orchestrator import private_files
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.keys import build_kubelet_tls_context, load_or_create_pki, renew_keys
from orchestrator.pki import certificates
from orchestrator.pki.certificates import CertKeyPair
from orchestrator.pki.errors import PkiError
from orchestrator.pki.inspection import CertificateSpec, is_intact, is_issued_by, read_validity
from orchestrator.pki.key_directory import KeyDirectory
from orchestrator.pki.keyring import add_key, create_entry, merge_keyrings, retire_old_keys
from orchestrator.pki.tls import TransientCertificate
from tests.pki.authorities import create_authority
from tests.pki.handshakes import connect

DAY = 86400
NOW = time.time() + DAY  # later than the start of any authority that a test creates
SPEC = CertificateSpec("serving-1", "server", "api", hosts=("localhost",))
URL = "https://127.0.0.1:6443"


def renew(folder: Path, now: float = NOW, spec: CertificateSpec = SPEC) -> CertKeyPair:
    directory = KeyDirectory(folder)
    with directory.lock():
        inventory = directory.read_inventory()
        if inventory is None or not directory.is_current(inventory, [spec], now):
            directory.renew([spec], now)
    return CertKeyPair.load(folder, spec.name)


def configure(folder: Path) -> ClusterConfig:
    return ClusterConfig(data_dir=folder, listen=("127.0.0.1", 6443))


def test_a_certificate_is_renewed_well_before_it_expires(tmp_path: Path) -> None:
    first = renew(tmp_path)
    assert renew(tmp_path, NOW + 250 * DAY) == first
    assert read_validity(renew(tmp_path, NOW + 260 * DAY).certificate)[1] > NOW + 600 * DAY


def test_a_clock_that_is_unset_or_set_back_changes_no_file(tmp_path: Path) -> None:
    renew(tmp_path)
    files = {path: path.read_bytes() for path in tmp_path.iterdir()}
    renew(tmp_path, 10.0)
    assert {path: path.read_bytes() for path in tmp_path.iterdir()} == files


def test_a_first_start_in_1970_needs_no_new_authority(tmp_path: Path) -> None:
    renew(tmp_path, 10.0)
    authority = CertKeyPair.load(tmp_path, "ca")
    assert connect(renew(tmp_path), authority.certificate.decode())
    assert CertKeyPair.load(tmp_path, "ca") == authority


def test_other_names_and_another_authority_lead_to_a_new_certificate(tmp_path: Path) -> None:
    renew(tmp_path)
    renamed = CertificateSpec("serving-1", "server", "api", hosts=("example.test",))
    assert connect(renew(tmp_path, spec=renamed), (tmp_path / "ca.crt").read_text(), "example.test")
    own = create_authority(tmp_path, "ca")
    assert connect(renew(tmp_path), own.certificate.decode())


@pytest.mark.parametrize("name", ["serving-1.crt", "serving-1.key", "front-proxy-ca.key", "inventory.json"])
@pytest.mark.parametrize("content", [b"", b"\xff\x00"])
def test_a_damaged_file_on_which_no_client_depends_is_made_again(tmp_path: Path, name: str, content: bytes) -> None:
    renew(tmp_path)
    (tmp_path / name).write_bytes(content)
    assert is_intact(renew(tmp_path))
    assert is_intact(CertKeyPair.load(tmp_path, "front-proxy-ca"))


@pytest.mark.parametrize("name", ["ca.crt", "ca.key", "tokens.key", "keyring.json"])
def test_a_damaged_shared_key_is_named_and_left_alone(tmp_path: Path, name: str) -> None:
    renew(tmp_path)
    (tmp_path / name).write_bytes(b"")
    with pytest.raises(PkiError, match=f"{tmp_path / name}.*backup"):
        renew(tmp_path)
    assert (tmp_path / name).read_bytes() == b""


@pytest.mark.parametrize("completed_writes", range(12))
def test_a_crash_at_any_write_of_a_rotation_loses_no_key(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, completed_writes: int
) -> None:
    renew(tmp_path)
    directory, entry = KeyDirectory(tmp_path), create_entry("ca", NOW, rotated=True)
    old_authority = (tmp_path / "ca.crt").read_text()
    remaining = iter(range(completed_writes))

    def crash_eventually(path: Path) -> None:
        if next(remaining, None) is None:
            raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr(private_files, "sync_directory", crash_eventually)
        with pytest.raises(KeyboardInterrupt):  # noqa: PT012
            directory.update_keyring(partial(add_key, name="ca", entry=entry, now=NOW), NOW)
            directory.update_keyring(partial(retire_old_keys, name="ca"), NOW)
            directory.renew([SPEC], NOW)
            raise KeyboardInterrupt
    assert connect(renew(tmp_path), old_authority + entry.certificate)
    assert directory.read_keyring().entries["ca"][-1].id == entry.id
    assert not list(tmp_path.glob("*.next"))


@pytest.mark.parametrize("issuer", ["", "root"])
def test_an_authority_is_extended_before_it_ends_and_old_clients_still_connect(tmp_path: Path, issuer: str) -> None:
    create_authority(tmp_path, "root")
    own = create_authority(tmp_path / "pki", "ca", days=500, issuer=issuer and "../root")
    old_pair = renew(tmp_path / "pki")
    assert read_validity((tmp_path / "pki/ca.crt").read_bytes()) == read_validity(own.certificate)
    new_pair = renew(tmp_path / "pki", NOW + 300 * DAY)
    keyring = KeyDirectory(tmp_path / "pki").read_keyring()
    assert read_validity(keyring.format_bundle().encode())[1] == certificates.NO_EXPIRY.timestamp()
    assert keyring.founding_authority == own.certificate.decode()
    assert connect(old_pair, keyring.format_bundle())
    assert connect(new_pair, (tmp_path / "root.crt").read_text() if issuer else own.certificate.decode())


def test_the_issuer_of_an_intermediate_authority_cannot_authenticate_clients(tmp_path: Path) -> None:
    root = create_authority(tmp_path, "root")
    create_authority(tmp_path / "pki", "ca", issuer="../root")
    pki = load_or_create_pki(configure(tmp_path), URL, NOW)
    assert connect(pki.tls, root.certificate.decode(), client=pki.snapshot.admin)
    outsider = certificates.make_client_cert(root, certificates.NO_EXPIRY.replace(year=2100), "outsider")
    with pytest.raises(ssl.SSLError):
        connect(pki.tls, pki.ca_certificate, client=outsider)


def test_servers_trust_both_authorities_until_the_rotation_finishes(tmp_path: Path) -> None:
    config, directory = configure(tmp_path), KeyDirectory(tmp_path / "pki")
    pki = load_or_create_pki(config, URL, NOW)
    servers = pki.tls, build_kubelet_tls_context(pki, "localhost", "127.0.0.1")
    old_bundle, old_admin = pki.ca_certificate, pki.snapshot.admin

    def change_keyring(change) -> None:
        directory.update_keyring(change, NOW)
        pki.adopt_snapshot(renew_keys(config, NOW, pki.snapshot))

    change_keyring(partial(add_key, name="ca", entry=create_entry("ca", NOW, rotated=True), now=NOW))
    overlap_bundle, new_admin = pki.ca_certificate, pki.snapshot.admin
    for server in servers:
        assert connect(server, old_bundle, client=old_admin)
        assert connect(server, overlap_bundle, client=new_admin)
    change_keyring(partial(retire_old_keys, name="ca"))
    for server in servers:
        assert connect(server, overlap_bundle, client=new_admin)
        with pytest.raises(ssl.SSLError):
            connect(server, overlap_bundle, client=old_admin)
    assert renew_keys(config, NOW, pki.snapshot) is None


def test_members_that_rotate_at_the_same_time_agree(tmp_path: Path) -> None:
    common = KeyDirectory(tmp_path).update_keyring(lambda keyring: keyring, NOW)
    first, second = (add_key(common, "ca", create_entry("ca", NOW, rotated=True), NOW) for _ in range(2))
    merged = merge_keyrings(first, second)
    assert merged == merge_keyrings(second, first)
    assert len(merged.entries["ca"]) == 3
    finished = retire_old_keys(merged, "ca")
    assert merge_keyrings(common, finished) == merge_keyrings(finished, first) == finished


def test_a_certificate_in_memory_follows_the_time_and_its_issuer() -> None:
    issuers, times = [create_entry("ca", NOW)], [NOW]
    certificate = TransientCertificate(SPEC, lambda: issuers[-1], lambda: times[-1])
    assert certificate.get_pair() == certificate.get_pair()
    times.append(NOW + 300 * DAY)
    assert read_validity(certificate.get_pair().certificate)[1] > NOW + 600 * DAY
    issuers.append(create_entry("ca", NOW))
    assert is_issued_by(certificate.get_pair().certificate, issuers[-1].certificate)


@pytest.mark.parametrize("name", ["", "pki", "pki/tokens.key"])
def test_a_running_daemon_does_not_replace_keys_that_were_moved_away(tmp_path: Path, name: str) -> None:
    config, original = configure(tmp_path / "data"), tmp_path / "data" / name
    pki = load_or_create_pki(config, URL, NOW)
    original.rename(tmp_path / "moved")
    with pytest.raises(PkiError, match="was moved or deleted"):
        renew_keys(config, NOW, pki.snapshot)
    assert not original.exists()
    (tmp_path / "moved").rename(original)
    assert renew_keys(config, NOW, pki.snapshot) is None
