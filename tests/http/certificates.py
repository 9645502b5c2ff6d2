"""Makes the certificate of a test server."""

import datetime

from orchestrator.pki.certificates import CertKeyPair, make_serving_cert


def make_certificate_and_key(authority: CertKeyPair, now: datetime.datetime, host: str) -> tuple[bytes, bytes]:
    key_pair = make_serving_cert(authority, now, [host])
    return key_pair.certificate, key_pair.key
