import base64
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from tests.e2e.daemon import CommandFailed, Daemon
from tests.e2e.space import NamespaceClient
from tests.operators.cert_manager import install

pytestmark = pytest.mark.operators
GROUP = "cert-manager.io/v1"


@pytest.fixture(scope="module", autouse=True)
def installed(cluster: Daemon, tmp_path_factory: pytest.TempPathFactory) -> None:
    install(cluster, tmp_path_factory.mktemp("chart"))


@pytest.fixture
def authority(space: NamespaceClient) -> NamespaceClient:
    """The namespace with an Issuer `ca`, whose own certificate a self-signed Issuer made."""
    authority = {"isCA": True, "commonName": "authority", "secretName": "authority", "issuerRef": {"name": "self"}}
    space.apply(
        {"apiVersion": GROUP, "kind": "Issuer", "metadata": {"name": "self"}, "spec": {"selfSigned": {}}},
        {"apiVersion": GROUP, "kind": "Certificate", "metadata": {"name": "authority"}, "spec": authority},
        {
            "apiVersion": GROUP,
            "kind": "Issuer",
            "metadata": {"name": "ca"},
            "spec": {"ca": {"secretName": "authority"}},
        },
    )
    space("wait", "--for=condition=Ready", "issuer/ca", "--timeout=60s")
    return space


def certificate(name: str, **spec: Any) -> dict[str, Any]:
    spec = {"secretName": name, "issuerRef": {"name": "ca"}, "dnsNames": [f"{name}.example.com"], **spec}
    return {"apiVersion": GROUP, "kind": "Certificate", "metadata": {"name": name}, "spec": spec}


def read_certificate(space: NamespaceClient, name: str, key: str = "tls.crt") -> x509.Certificate:
    text = space.json("get", "secret", name)["data"][key]
    return x509.load_pem_x509_certificate(base64.b64decode(text))


def test_a_certificate_is_issued_into_a_secret(authority: NamespaceClient) -> None:
    authority.apply(certificate("web"))
    authority("wait", "--for=condition=Ready", "certificate/web", "--timeout=60s")
    issued = read_certificate(authority, "web")
    issued.verify_directly_issued_by(read_certificate(authority, "authority"))
    names = issued.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert names.get_values_for_type(x509.DNSName) == ["web.example.com"]


def test_a_certificate_whose_secret_is_deleted_is_issued_again(authority: NamespaceClient) -> None:
    authority.apply(certificate("web"))
    authority("wait", "--for=condition=Ready", "certificate/web", "--timeout=60s")
    before = read_certificate(authority, "web").serial_number
    authority("delete", "secret", "web")
    authority.wait("a new certificate", lambda: read_certificate(authority, "web").serial_number != before)


def test_the_webhook_refuses_a_bad_certificate(authority: NamespaceClient) -> None:
    with pytest.raises(CommandFailed, match=r'admission webhook "webhook.cert-manager.io" denied .*renewBefore'):
        authority.apply(certificate("bad", duration="2h", renewBefore="3h"))


def test_an_ingress_gets_its_certificate(authority: NamespaceClient) -> None:
    backend = {"service": {"name": "shop", "port": {"number": 80}}}
    rule = {"host": "shop.example.com", "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}
    authority.apply(
        {
            "apiVersion": "networking.k8s.io/v1",
            "kind": "Ingress",
            "metadata": {"name": "shop", "annotations": {"cert-manager.io/issuer": "ca"}},
            "spec": {"tls": [{"hosts": ["shop.example.com"], "secretName": "shop"}], "rules": [rule]},
        }
    )
    authority.wait("the certificate", lambda: read_certificate(authority, "shop"))


def test_an_issuer_signs_requests_of_kubernetes(authority: NamespaceClient) -> None:
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "client")])
    request = x509.CertificateSigningRequestBuilder().subject_name(name).sign(key, hashes.SHA256())
    spec = {
        "signerName": f"issuers.cert-manager.io/{authority.namespace}.ca",
        "request": base64.b64encode(request.public_bytes(serialization.Encoding.PEM)).decode(),
        "usages": ["client auth"],
    }
    csr = authority.namespace
    authority.apply(
        {
            "apiVersion": "certificates.k8s.io/v1",
            "kind": "CertificateSigningRequest",
            "metadata": {"name": csr},
            "spec": spec,
        }
    )
    authority("certificate", "approve", csr)
    signed = authority.wait("the certificate", lambda: authority.json("get", "csr", csr)["status"]["certificate"])
    issued = x509.load_pem_x509_certificate(base64.b64decode(signed))
    issued.verify_directly_issued_by(read_certificate(authority, "authority"))
    assert issued.public_key() == key.public_key()
