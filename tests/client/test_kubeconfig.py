"""Reading kubeconfigs, and the errors for bad ones."""

import base64
from pathlib import Path

import pytest

from orchestrator.client.errors import KubeconfigError
from orchestrator.client.kubeconfig import load_in_cluster_config, load_kubeconfig


def write_kubeconfig(folder: Path, text: str) -> Path:
    path = folder / "config"
    path.write_text(text)
    return path


def build_kubeconfig(user: str) -> str:
    authority = base64.b64encode(b"CA").decode()
    return f"""
current-context: here
contexts: [{{name: here, context: {{cluster: c, user: u, namespace: team}}}}]
clusters: [{{name: c, cluster: {{server: "https://127.0.0.1:6443/", certificate-authority-data: {authority}}}}}]
users: [{{name: u, user: {user}}}]
"""


def test_certificates_may_be_inline_or_in_files(tmp_path: Path) -> None:
    (tmp_path / "tls.key").write_bytes(b"KEY")
    inline = base64.b64encode(b"CERT").decode()
    access = load_kubeconfig(
        write_kubeconfig(tmp_path, build_kubeconfig(f"{{client-certificate-data: {inline}, client-key: tls.key}}"))
    )
    assert (access.server, access.namespace) == ("https://127.0.0.1:6443", "team")
    assert (access.authority, access.certificate, access.key) == (b"CA", b"CERT", b"KEY")


def test_the_error_for_an_unknown_context_lists_the_known_ones(tmp_path: Path) -> None:
    path = write_kubeconfig(tmp_path, build_kubeconfig("{token: t}"))
    with pytest.raises(KubeconfigError, match="expected a context named 'there', found here"):
        load_kubeconfig(path, context="there")


def test_the_error_for_a_missing_file_has_its_path(tmp_path: Path) -> None:
    with pytest.raises(KubeconfigError, match="nowhere: expected a readable file"):
        load_kubeconfig(tmp_path / "nowhere")


def test_further_servers_are_read_from_an_extension(tmp_path: Path) -> None:
    servers = '["https://127.0.0.1:6443", "https://127.0.0.1:6444/", "https://127.0.0.1:6445"]'
    extension = f"extensions: [{{name: podium.dev/servers, extension: {servers}}}], certificate-authority-data"
    text = build_kubeconfig("{token: t}").replace("certificate-authority-data", extension)
    access = load_kubeconfig(write_kubeconfig(tmp_path, text))
    assert access.others == ("https://127.0.0.1:6444", "https://127.0.0.1:6445")
    assert access.rotate_servers().server == "https://127.0.0.1:6444"
    assert access.rotate_servers().rotate_servers().rotate_servers() == access
    with pytest.raises(KubeconfigError, match=r"a list of servers in the extension podium\.dev/servers"):
        load_kubeconfig(write_kubeconfig(tmp_path, text.replace(servers, "7")))


def test_a_pod_uses_its_service_account(tmp_path: Path) -> None:
    for name in ("token", "ca.crt", "namespace"):
        (tmp_path / name).write_text(name)
    access = load_in_cluster_config(
        tmp_path, {"KUBERNETES_SERVICE_HOST": "10.96.0.1", "KUBERNETES_SERVICE_PORT": "443"}
    )
    assert (access.server, access.token_file) == ("https://10.96.0.1:443", str(tmp_path / "token"))
