"""The store that an address on the command line names."""

import datetime
import ssl

import pytest

from actors.admin.address import parse_address
from orchestrator.pki.certificates import make_ca, make_serving_cert
from tests.pki.handshakes import connect


def test_etcd_with_tls_trusts_only_the_given_authority_and_checks_the_name(tmp_path):
    now = datetime.datetime.now(datetime.UTC)
    authority, other = make_ca(now), make_ca(now, "other")
    (tmp_path / "ca.pem").write_bytes(authority.certificate)
    context = parse_address(f"etcds://etcd-1:2379/shop?cacert={tmp_path}/ca.pem").tls
    assert connect(make_serving_cert(authority, now, ["etcd-1"]), context, "etcd-1")
    for issuer, host in ((other, "etcd-1"), (authority, "elsewhere")):
        with pytest.raises(ssl.SSLCertVerificationError):
            connect(make_serving_cert(issuer, now, [host]), context, "etcd-1")
