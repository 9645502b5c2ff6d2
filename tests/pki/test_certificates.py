"""The certificates and keys of a cluster."""

import base64
import datetime

from orchestrator.pki import certificates


def test_the_key_in_a_kubeconfig_names_its_type() -> None:
    """fabric8's client for Java looks for it, and takes other keys for RSA."""
    now = datetime.datetime.now(datetime.UTC)
    ca = certificates.make_ca(now)
    [user] = certificates.build_kubeconfig("https://host", ca, certificates.make_client_cert(ca, now, "me"))["users"]
    key = base64.b64decode(user["user"]["client-key-data"])
    assert key.startswith(b"-----BEGIN EC PRIVATE KEY-----\n")
    assert certificates.load_key(key).curve.name == "secp256r1"
