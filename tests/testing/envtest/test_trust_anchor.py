"""The certificate that controllers publish in ``kube-root-ca.crt`` verifies the server, not its clients."""

from datetime import UTC, datetime

import pytest
from cryptography import x509

from orchestrator.pki.certificates import make_ca, make_serving_cert
from orchestrator.testing.envtest.apiserver import load_pki
from orchestrator.testing.envtest.flags import build_settings, parse_flags

NOW = datetime.now(UTC)


@pytest.mark.parametrize("is_shared", [False, True])
def test_the_client_authority_is_published_only_if_it_signed_the_serving_certificate(tmp_path, is_shared):
    client_ca = make_ca(NOW)
    serving = make_serving_cert(client_ca if is_shared else make_ca(NOW), NOW, ["127.0.0.1"])
    client_ca.save(tmp_path, "ca")
    serving.save(tmp_path, "apiserver")
    pki = load_pki(build_settings(parse_flags([f"--cert-dir={tmp_path}", "--client-ca-file=ca.crt"]), tmp_path))
    assert pki.ca_certificate == (client_ca if is_shared else serving).certificate.decode()
    assert pki.client_authorities == client_ca.certificate.decode()


def test_the_authority_of_a_generated_certificate_is_published(tmp_path):
    pki = load_pki(build_settings(parse_flags([f"--cert-dir={tmp_path}"]), tmp_path))
    serving = x509.load_pem_x509_certificates((tmp_path / "apiserver.crt").read_bytes())[0]
    serving.verify_directly_issued_by(x509.load_pem_x509_certificate(pki.ca_certificate.encode()))
    assert pki.client_authorities == ""
