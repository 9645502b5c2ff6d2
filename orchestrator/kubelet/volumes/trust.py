"""Combines the certificates of ClusterTrustBundles for a projected volume. Pure."""

from __future__ import annotations

import base64
import re
import textwrap
from collections.abc import Iterable

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.kubelet.runtime.errors import RuntimeFailure

BLOCK = re.compile(r"-----BEGIN CERTIFICATE-----(.*?)-----END CERTIFICATE-----", re.DOTALL)
LINE = 64


def trust_anchors(source: Object, bundles: Iterable[Object]) -> bytes:
    """The certificates of the bundles that the source names or selects, each once, as PEM.

    Raises ``RuntimeFailure`` if there is no such bundle, unless the source is optional.
    """
    found = [bundle for bundle in bundles if _selects(source, bundle)]
    if found:
        return _normalized(bundle["spec"]["trustBundle"] for bundle in found)
    if source.get("optional"):
        return b""
    if source.get("name"):
        why = f"clustertrustbundle.certificates.k8s.io {quote(source['name'])} not found"
    else:
        why = "combination of signerName and labelSelector matched zero ClusterTrustBundles"
    raise RuntimeFailure("FailedMount", why)


def _selects(source: Object, bundle: Object) -> bool:
    metadata = bundle["metadata"]
    if source.get("name"):
        return bool(metadata["name"] == source["name"])
    if bundle["spec"].get("signerName") != source.get("signerName"):
        return False
    # Without a selector nothing matches, with an empty one everything does.
    return from_label_selector(source.get("labelSelector")).matches(metadata.get("labels") or {})


def _normalized(texts: Iterable[str]) -> bytes:
    """The distinct certificates in ``texts`` as PEM, sorted, without comments and other blocks."""
    anchors = {base64.b64decode(block) for text in texts for block in BLOCK.findall(text)}
    return "".join(map(_pem, sorted(anchors))).encode()


def certificates_of(text: str) -> bytes:
    """The certificates of a chain in their order, without comments."""
    return "".join(_pem(base64.b64decode(block)) for block in BLOCK.findall(text)).encode()


def _pem(anchor: bytes) -> str:
    lines = textwrap.wrap(base64.b64encode(anchor).decode(), LINE)
    return "\n".join(["-----BEGIN CERTIFICATE-----", *lines, "-----END CERTIFICATE-----", ""])
