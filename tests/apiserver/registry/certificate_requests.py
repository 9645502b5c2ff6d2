"""Builds CertificateSigningRequests and PodCertificateRequests."""

import base64
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from orchestrator.apimachinery.encoded import Object
from orchestrator.pki.certificates import new_key

DER = serialization.Encoding.DER
UID = "8a5b"
CSR = "certificatesigningrequests"
CONDITION = {"type": "ApprovalPatch", "status": "True", "reason": "e2e"}


def make_stub_csr(key: Any) -> str:
    csr = x509.CertificateSigningRequestBuilder().subject_name(x509.Name([])).sign(key, hashes.SHA256())
    return base64.b64encode(csr.public_bytes(DER)).decode()


def pod_request(**spec: Any) -> Object:
    pod_identity = {"podName": "p", "podUID": UID, "serviceAccountName": "default", "serviceAccountUID": "1"}
    full_spec = {"signerName": "example.com/s", **pod_identity, "nodeName": "n", "nodeUID": "2", **spec}
    return {"metadata": {"name": "r"}, "spec": full_spec}


def signing_request() -> Object:
    csr = x509.CertificateSigningRequestBuilder().subject_name(x509.Name([])).sign(new_key(), hashes.SHA256())
    text = base64.b64encode(csr.public_bytes(serialization.Encoding.PEM)).decode()
    spec = {"request": text, "signerName": "example.com/signer", "usages": ["client auth"]}
    return {"metadata": {"name": "r"}, "spec": spec}
