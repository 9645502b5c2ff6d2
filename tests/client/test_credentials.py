"""The headers and TLS contexts that all HTTP clients of an API server share."""

import ssl

from orchestrator.client.credentials import build_authorization_headers, create_tls_context
from orchestrator.client.kubeconfig import ClusterAccess


def test_credentials_are_a_token_or_a_password():
    assert build_authorization_headers(ClusterAccess(server="", token="t")) == {"Authorization": "Bearer t"}
    assert build_authorization_headers(ClusterAccess(server="", user="u", password="p")) == {
        "Authorization": "Basic dTpw"
    }
    assert build_authorization_headers(ClusterAccess(server="")) == {}


def test_a_rotated_token_file_is_read_again(tmp_path):
    token_file = tmp_path / "token"
    access = ClusterAccess(server="", token="inline", token_file=str(token_file))
    for token in ("first", "second"):
        token_file.write_text(f"{token}\n")
        assert build_authorization_headers(access) == {"Authorization": f"Bearer {token}"}


def test_an_authority_without_key_identifiers_is_trusted():
    """Python 3.13 refuses the certificates of such an authority by default; Go and kubectl do not."""
    assert not create_tls_context(ClusterAccess("https://127.0.0.1:1")).verify_flags & ssl.VERIFY_X509_STRICT


def test_the_server_is_verified_unless_the_kubeconfig_says_otherwise():
    assert create_tls_context(ClusterAccess("HTTPS://127.0.0.1:1")).verify_mode == ssl.CERT_REQUIRED
    assert create_tls_context(ClusterAccess("https://127.0.0.1:1", insecure=True)).verify_mode == ssl.CERT_NONE
    assert create_tls_context(ClusterAccess("http://127.0.0.1:1")) is None
