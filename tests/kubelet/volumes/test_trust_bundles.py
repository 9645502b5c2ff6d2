import base64
from typing import Any

import pytest

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.trust_bundles import collect_trust_anchors

Object = dict[str, Any]


def pem(*contents: str) -> str:
    blocks = [base64.b64encode(content.encode()).decode() for content in contents]
    return "".join(f"-----BEGIN CERTIFICATE-----\n{block}\n-----END CERTIFICATE-----\n" for block in blocks)


def bundle(name: str, signer: str, text: str, **labels: str) -> Object:
    return {"metadata": {"name": name, "labels": labels}, "spec": {"signerName": signer, "trustBundle": text}}


BUNDLES = [
    bundle("one", "", "a comment\n" + pem("a")),
    bundle("s:x", "s", pem("c", "a"), live="yes"),
    bundle("s:y", "s", pem("b", "a"), live="no"),
    bundle("t:x", "t", pem("d"), live="yes"),
]


@pytest.mark.parametrize(
    ("source", "anchors"),
    [
        ({"name": "one"}, pem("a")),
        ({"signerName": "s", "labelSelector": {}}, pem("a", "b", "c")),
        ({"signerName": "s", "labelSelector": {"matchLabels": {"live": "yes"}}}, pem("a", "c")),
        ({"signerName": "s", "optional": True}, ""),
        ({"name": "none", "optional": True}, ""),
    ],
)
def test_the_certificates_of_the_chosen_bundles_appear_once(source: Object, anchors: str) -> None:
    assert collect_trust_anchors(source, BUNDLES).decode() == anchors


@pytest.mark.parametrize(
    ("source", "why"), [({"name": "none"}, '"none" not found'), ({"signerName": "s"}, "matched zero")]
)
def test_a_pod_waits_for_a_bundle_that_it_needs(source: Object, why: str) -> None:
    with pytest.raises(RuntimeFailure, match=why):
        collect_trust_anchors(source, BUNDLES)


def test_long_certificates_have_lines_of_64_characters() -> None:
    [line_length] = {
        len(line) for line in collect_trust_anchors({"name": "l"}, [bundle("l", "", pem("x" * 96))]).splitlines()[1:-1]
    }
    assert line_length == 64
