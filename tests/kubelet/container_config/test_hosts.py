"""The hosts file of pods."""

from pathlib import Path

from orchestrator.kubelet.container_config.hosts import format_hosts_file
from orchestrator.kubelet.container_config.hosts_file import write_hosts
from orchestrator.kubelet.runtime.runtime import SandboxConfig
from tests.kubelet.pod_builders import UID


def make_config(**fields: object) -> SandboxConfig:
    return SandboxConfig(UID, "default", "web", 0, hostname="web", **fields)  # type: ignore[arg-type]


def test_it_names_the_pod_with_the_domain_of_its_subdomain() -> None:
    lines = format_hosts_file(make_config(domain="db.default.svc.cluster.local"), "10.1.2.3", "").splitlines()
    assert lines[0] == "# Kubernetes-managed hosts file."
    assert lines[1] == "127.0.0.1\tlocalhost"
    assert lines[-1] == "10.1.2.3\tweb.db.default.svc.cluster.local\tweb"
    assert format_hosts_file(make_config(), "10.1.2.3", "").endswith("\n10.1.2.3\tweb\n")
    assert format_hosts_file(make_config(), "10.1.2.3", "", "fd00::3").endswith("\n10.1.2.3\tweb\nfd00::3\tweb\n")


def test_host_aliases_are_appended() -> None:
    text = format_hosts_file(make_config(host_aliases=(("1.2.3.4", ("a.b", "c.d")), ("::2", ("e",)))), "10.1.2.3", "")
    assert text.endswith("\n\n# Entries added by HostAliases.\n1.2.3.4\ta.b\tc.d\n::2\te\n")


def test_a_pod_in_the_network_of_the_node_extends_its_file() -> None:
    text = format_hosts_file(make_config(host_network=True, host_aliases=(("1.2.3.4", ("a",)),)), "", "9.9.9.9\tnode\n")
    header = "# Kubernetes-managed hosts file (host network).\n"
    assert text == f"{header}9.9.9.9\tnode\n\n# Entries added by HostAliases.\n1.2.3.4\ta\n"


def test_the_file_is_left_alone_while_its_content_stays(tmp_path: Path) -> None:
    file = tmp_path / "pod" / "etc-hosts"
    write_hosts(file, make_config(), "10.1.2.3")
    assert file.read_text() == format_hosts_file(make_config(), "10.1.2.3", "")
    assert file.stat().st_mode & 0o777 == 0o644
    file.chmod(0o400)  # tells whether the file is written again, which containers would see
    write_hosts(file, make_config(), "10.1.2.3")
    assert file.stat().st_mode & 0o777 == 0o400


def test_the_file_follows_the_address(tmp_path: Path) -> None:
    for ip in ("10.1.2.3", "10.1.2.4"):
        write_hosts(tmp_path / "hosts", make_config(), ip)
        assert f"\n{ip}\tweb\n" in (tmp_path / "hosts").read_text()
