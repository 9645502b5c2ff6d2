import socket
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Barrier

import pytest
from cryptography.x509 import DNSName, IPAddress, SubjectAlternativeName, load_pem_x509_certificate

from actors import System
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.keys import ensure_member_certificate, load_or_create_pki
from orchestrator.cluster.members.certificate import MemberCertificateRenewer
from orchestrator.cluster.membership import format_system_name
from orchestrator.pki.inspection import read_validity

MEMBERS = 8
START = """
import sys, time
from pathlib import Path
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.keys import create_keys_in_subprocess, load_or_create_pki

config = ClusterConfig(data_dir=Path(sys.argv[1]), listen=("127.0.0.1", 6443))
create_keys_in_subprocess(config, "https://127.0.0.1:6443", time.time())()
made = (config.data_dir / "pki" / "ca.crt").read_text()
pki = load_or_create_pki(config, "https://127.0.0.1:6443", time.time())
assert pki.ca_certificate == made
print(any(name.startswith("cryptography") for name in sys.modules), len(pki.tokens.jwks()["keys"]))
"""


def test_members_that_start_together_share_one_certificate_authority(tmp_path: Path) -> None:
    at_once = Barrier(MEMBERS)

    def start(member: int) -> None:
        at_once.wait()
        ensure_member_certificate(tmp_path / "authority", tmp_path / f"{member}", member, time.time())

    with ThreadPoolExecutor(MEMBERS) as threads:
        list(threads.map(start, range(1, MEMBERS + 1)))
    authority = (tmp_path / "authority" / "ca.crt").read_bytes()
    issuer = load_pem_x509_certificate(authority)
    for member in range(1, MEMBERS + 1):
        assert (tmp_path / f"{member}" / "ca.crt").read_bytes() == authority
        own = (tmp_path / f"{member}" / f"{format_system_name(member)}.crt").read_bytes()
        load_pem_x509_certificate(own).verify_directly_issued_by(issuer)


def test_only_the_owner_can_read_a_key(tmp_path: Path) -> None:
    ensure_member_certificate(tmp_path, tmp_path, 1, time.time())
    assert [path.stat().st_mode & 0o777 for path in sorted(tmp_path.glob("*.key"))] == [0o600, 0o600]
    assert not list(tmp_path.glob("*.part"))


def test_a_server_on_all_addresses_has_every_name_of_the_machine(tmp_path: Path) -> None:
    config = ClusterConfig(data_dir=tmp_path, listen=("0.0.0.0", 6443), tls_names=("podium.example.com", "192.0.2.9"))
    load_or_create_pki(config, "https://127.0.0.1:6443", time.time())
    (path,) = (tmp_path / "pki").glob("serving-*.crt")
    names = (
        load_pem_x509_certificate(path.read_bytes()).extensions.get_extension_for_class(SubjectAlternativeName).value
    )
    assert {"localhost", "podium.example.com", socket.gethostname()} <= set(names.get_values_for_type(DNSName))
    assert {"127.0.0.1", "192.0.2.9"} <= {str(address) for address in names.get_values_for_type(IPAddress)}


@pytest.mark.slow
def test_keys_created_in_a_child_process_load_no_cryptography_here(tmp_path: Path) -> None:
    for _ in range(2):
        result = subprocess.run([sys.executable, "-c", START, tmp_path], capture_output=True, text=True, check=True)
        assert result.stdout.split() == ["False", "1"], result.stderr


async def test_a_member_that_runs_only_the_store_renews_its_certificate(tmp_path: Path) -> None:
    async with System() as system:
        now = system.clock.time()
        ensure_member_certificate(tmp_path / "authority", tmp_path, 1, now - 400 * 86400)
        await system.spawn(MemberCertificateRenewer, tmp_path / "authority", tmp_path, 1)
        await system.clock.sleep(90)
    assert read_validity((tmp_path / "podium-1.crt").read_bytes())[1] > now + 360 * 86400
