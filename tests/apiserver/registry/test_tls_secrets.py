import base64
import datetime

import pytest

from orchestrator.pki.certificates import make_ca
from tests.apiserver.harness import start_api_server

PAIR, OTHER = (make_ca(datetime.datetime(2026, 1, 1, tzinfo=datetime.UTC)) for _ in range(2))


@pytest.mark.parametrize(
    ("certificate", "key", "warnings"),
    [
        (PAIR.certificate, PAIR.key, []),
        (PAIR.certificate, OTHER.key, ["tls: private key does not match public key"]),
        (PAIR.key, PAIR.certificate, ["tls: failed to parse the certificate or the private key"]),
        (b"text", PAIR.key, ["tls: failed to find any PEM data in certificate input"]),
        (PAIR.certificate, b"", ["tls: failed to find any PEM data in key input"]),
    ],
    ids=["valid", "other key", "switched", "no certificate", "no key"],
)
async def test_an_unusable_key_pair_is_stored_with_a_warning(certificate, key, warnings):
    data = {"tls.crt": base64.b64encode(certificate).decode(), "tls.key": base64.b64encode(key).decode()}
    async with start_api_server() as api:
        response = await api.create("secrets", {"metadata": {"name": "a"}, "type": "kubernetes.io/tls", "data": data})
    assert (response.code, list(response.warnings)) == (201, warnings)
