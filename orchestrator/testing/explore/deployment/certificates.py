"""Does the work of cert-manager once for all runs: a Secret for each Certificate, and the webhooks' ``caBundle``."""

import base64
import datetime

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from orchestrator.apimachinery.encoded import Object
from orchestrator.pki.certificates import CertKeyPair, make_ca, make_serving_cert, new_key
from orchestrator.testing.explore.deployment.webhooks import WEBHOOK_KINDS, list_client_configs
from orchestrator.testing.explore.installation import Installation, format_key, get_group, get_namespace

GROUP = "cert-manager.io"
FROM_CERTIFICATE, FROM_SECRET = f"{GROUP}/inject-ca-from", f"{GROUP}/inject-ca-from-secret"
RSA_EXPONENT, RSA_BITS = 65537, 2048
KEY_BITS = {"RSA": RSA_BITS, "ECDSA": 256}
SECRET_FIELDS = ("secretName", "secretTemplate", "isCA")
SERVING_FIELDS = ("commonName", "dnsNames", "ipAddresses", "privateKey")
"""A Certificate with ``isCA`` gets the common authority, whatever these fields say."""


def issue_certificates(installation: Installation) -> None:
    """One authority stands in for all issuers."""
    now = datetime.datetime.now(datetime.UTC)
    authority = make_ca(now, "podium-explore")
    bundles = {}
    for step in installation.steps:
        for certificate in [obj for obj in step.objects if (get_group(obj), obj["kind"]) == (GROUP, "Certificate")]:
            secret = _build_secret(certificate, authority, now)
            step.objects.insert(step.objects.index(certificate), secret)
            bundles[FROM_CERTIFICATE, format_key(certificate)] = secret["data"]["ca.crt"]
            note = f"in place of cert-manager, Podium issues the certificate in the Secret {format_key(secret)}"
            ignored = ", ".join(_list_ignored_fields(certificate["spec"]))
            installation.notes.append(f"{note}, and ignores {ignored}" if ignored else note)
    for secret in installation.select("Secret"):
        bundles[FROM_SECRET, format_key(secret)] = (secret.get("data") or {}).get("ca.crt")
    for obj in installation.select(*WEBHOOK_KINDS):
        for bundle in filter(None, map(bundles.get, (obj["metadata"].get("annotations") or {}).items())):
            for config in list_client_configs(obj):
                config["caBundle"] = bundle


def _list_ignored_fields(spec: Object) -> list[str]:
    """The fields of a Certificate that have no effect on its Secret."""
    options = spec.get("privateKey") or {}
    algorithm = "ECDSA" if options.get("algorithm") == "ECDSA" else "RSA"
    issued_key = {"algorithm": algorithm, "size": KEY_BITS[algorithm], "encoding": options.get("encoding")}
    used = SECRET_FIELDS if spec.get("isCA") else (*SECRET_FIELDS, *SERVING_FIELDS)
    ignored = [name for name in spec if name not in used]
    if "privateKey" in used:
        ignored += [f"privateKey.{name}" for name, value in options.items() if value != issued_key.get(name)]
    return sorted(ignored)


def _build_secret(certificate: Object, authority: CertKeyPair, now: datetime.datetime) -> Object:
    spec = certificate["spec"]
    pair = authority if spec.get("isCA") else _issue_key_pair(spec, authority, now)
    files = {"tls.crt": pair.certificate, "tls.key": pair.key, "ca.crt": authority.certificate}
    identity = {"name": spec["secretName"], "namespace": get_namespace(certificate)}
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": (spec.get("secretTemplate") or {}) | identity,
        "type": "kubernetes.io/tls",
        "data": {name: base64.b64encode(content).decode() for name, content in files.items()},
    }


def _issue_key_pair(spec: Object, authority: CertKeyPair, now: datetime.datetime) -> CertKeyPair:
    """The key has cert-manager's default type and format, because some servers read no other."""
    options, name = spec.get("privateKey") or {}, spec.get("commonName") or "operator"
    key = new_key() if options.get("algorithm") == "ECDSA" else rsa.generate_private_key(RSA_EXPONENT, RSA_BITS)
    hosts = [*(spec.get("dnsNames") or ()), *(spec.get("ipAddresses") or ())]
    pair = make_serving_cert(authority, now, hosts or [name], name, key=key)
    if options.get("encoding") != "PKCS8":
        return pair
    pem = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    return CertKeyPair(pair.certificate, pem)
