"""Combines the certificates of ClusterTrustBundles for a projected volume. Pure."""

import base64
import re
import textwrap
from collections.abc import Iterable

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.kubelet.runtime.errors import RuntimeFailure

PEM_BLOCK = re.compile(r"-----BEGIN CERTIFICATE-----(.*?)-----END CERTIFICATE-----", re.DOTALL)
PEM_LINE_LENGTH = 64


def collect_trust_anchors(source: Object, bundles: Iterable[Object]) -> bytes:
    """The certificates of the bundles that the source names or selects, each once, as PEM.

    Raises ``RuntimeFailure`` if there is no such bundle, unless the source is optional.
    """
    selected = [bundle for bundle in bundles if _selects_bundle(source, bundle)]
    if selected:
        return _merge_certificates(bundle["spec"]["trustBundle"] for bundle in selected)
    if source.get("optional"):
        return b""
    if source.get("name"):
        message = f"clustertrustbundle.certificates.k8s.io {quote(source['name'])} not found"
    else:
        message = "combination of signerName and labelSelector matched zero ClusterTrustBundles"
    raise RuntimeFailure("FailedMount", message)


def _selects_bundle(source: Object, bundle: Object) -> bool:
    metadata = bundle["metadata"]
    if source.get("name"):
        return bool(metadata["name"] == source["name"])
    if bundle["spec"].get("signerName") != source.get("signerName"):
        return False
    # Without a selector nothing matches, with an empty one everything does.
    return from_label_selector(source.get("labelSelector")).matches(metadata.get("labels") or {})


def _merge_certificates(texts: Iterable[str]) -> bytes:
    """The distinct certificates in ``texts`` as PEM, sorted, without comments and other blocks."""
    anchors = {base64.b64decode(block) for text in texts for block in PEM_BLOCK.findall(text)}
    return "".join(map(_encode_pem, sorted(anchors))).encode()


def normalize_chain(text: str) -> bytes:
    """The certificates of a chain in their order, without comments."""
    return "".join(_encode_pem(base64.b64decode(block)) for block in PEM_BLOCK.findall(text)).encode()


def _encode_pem(anchor: bytes) -> str:
    lines = textwrap.wrap(base64.b64encode(anchor).decode(), PEM_LINE_LENGTH)
    return "\n".join(["-----BEGIN CERTIFICATE-----", *lines, "-----END CERTIFICATE-----", ""])
