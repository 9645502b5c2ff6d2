"""The objects that the requests read and write. Each kind has ``SAMPLE`` and ``SECOND``, but not ``NEW``."""

import base64
import datetime
import json
from functools import cache
from string import Template

import yaml
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding

from orchestrator.pki.certificates import make_ca, new_key
from tests.oracle import cases

SAMPLE, SECOND, NEW = "sample", "second", "new"
NAMESPACE, OTHER_NAMESPACE = SAMPLE, SECOND
LABEL = "sample"
"""Marks the samples, so that no request lists or deletes the server's own objects."""
SPECIAL_NAMES = {
    "APIService": "v1.{sample}.example.org",
    "CustomResourceDefinition": "things.{sample}.example.net",
    "IPAddress": "192.0.2.{number}",
}
CUSTOM_GROUP = "example.com"

CONSUMER = {
    "metadata": {"name": "consumer"},
    "spec": {
        "nodeName": SAMPLE,
        "serviceAccountName": SAMPLE,
        "containers": [{"name": "c", "image": "busybox"}],
        "resourceClaims": [{"name": "device", "resourceClaimName": SAMPLE}],
        "volumes": [
            {"name": "secret", "secret": {"secretName": SAMPLE}},
            {"name": "config", "configMap": {"name": SAMPLE}},
            {"name": "claim", "persistentVolumeClaim": {"claimName": SAMPLE}},
        ],
    },
}
"""The pod for which the node ``SAMPLE`` may read other samples."""


def format_name(kind: str, sample: str) -> str:
    return SPECIAL_NAMES.get(kind, "{sample}").format(sample=sample, number=1 + (SAMPLE, SECOND, NEW).index(sample))


SAMPLE_NAMES = [format_name(kind, sample) for kind in ("", *SPECIAL_NAMES) for sample in (SAMPLE, NEW)]


def build_sample(api_version: str, kind: str, namespace: str, sample: str) -> dict:
    text = _load_template(api_version, kind).substitute(_make_certificates(), NAME=sample, NAMESPACE=namespace)
    metadata = {} if kind.endswith("Review") else {"name": format_name(kind, sample), "labels": {LABEL: "true"}}
    if namespace:
        metadata["namespace"] = namespace
    return json.loads(text) | {"apiVersion": api_version, "kind": kind, "metadata": metadata}


def build_definition(kind: str, scope: str) -> dict:
    plural = f"{kind.lower()}s"
    scale = {"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas"}
    version = {
        "name": "v1",
        "served": True,
        "storage": True,
        "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}},
        "subresources": {"status": {}, "scale": scale},
    }
    names = {"plural": plural, "singular": kind.lower(), "kind": kind, "listKind": f"{kind}List"}
    return {
        "metadata": {"name": f"{plural}.{CUSTOM_GROUP}"},
        "spec": {"group": CUSTOM_GROUP, "scope": scope, "names": names, "versions": [version]},
    }


@cache
def _load_documents(name: str) -> list[dict]:
    return list(filter(None, yaml.safe_load_all((cases.HERE / name).read_text())))


@cache
def _load_template(api_version: str, kind: str) -> Template:
    manifests = _load_documents("manifests.yaml") + _load_documents("generated/objects.yaml")
    manifest = next((item for item in manifests if (item["apiVersion"], item["kind"]) == (api_version, kind)), {})
    text = json.dumps(manifest | _load_documents("access/samples.yaml")[0].get(kind, {}))
    return Template(text.replace(f'"{cases.NAMESPACE}"', '"$NAMESPACE"') if kind == "Event" else text)


@cache
def _make_certificates() -> dict[str, str]:
    request = x509.CertificateSigningRequestBuilder().subject_name(x509.Name([])).sign(new_key(), hashes.SHA256())
    authority = make_ca(datetime.datetime.now(datetime.UTC)).certificate
    return {
        "PEM_REQUEST": base64.b64encode(request.public_bytes(Encoding.PEM)).decode(),
        "DER_REQUEST": base64.b64encode(request.public_bytes(Encoding.DER)).decode(),
        "AUTHORITY": authority.decode().replace("\n", "\\n"),
    }
