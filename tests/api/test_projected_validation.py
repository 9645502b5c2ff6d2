from typing import Any

import pytest

from orchestrator.api.pod.volumes.projected import validate_projected
from orchestrator.apimachinery.field import Path

NAME_FILE = {"path": "name", "fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.name"}}
TOKEN = {"path": "token", "expirationSeconds": 3600}
BUNDLE = {"signerName": "example.com/one", "path": "ca.crt"}
CERTIFICATE = {"signerName": "example.com/one", "keyType": "ED25519", "credentialBundlePath": "all.pem"}


def projected_errors(*sources: dict[str, Any]) -> list[str]:
    return [str(error) for error in validate_projected({"sources": list(sources)}, Path("projected"))]


def test_every_kind_of_source_is_accepted() -> None:
    items = [{"key": "a", "path": "a/b"}]
    downward = {"items": [NAME_FILE]}
    plain = ({"secret": {"name": "s", "items": items}}, {"configMap": {"name": "c"}}, {"downwardAPI": downward})
    more = ({"serviceAccountToken": TOKEN}, {"clusterTrustBundle": BUNDLE}, {"podCertificate": CERTIFICATE})
    assert projected_errors(*plain, *more) == []


@pytest.mark.parametrize(
    ("source", "where", "why"),
    [
        ({"secret": {"name": "s", "items": [{"key": "a", "path": "a", "mode": 777}]}}, "items[0].mode", "0 and 0777"),
        ({"configMap": {"name": "c", "items": [{"key": "a", "path": "a", "mode": -1}]}}, "items[0].mode", "0 and 0777"),
        ({"downwardAPI": {"items": [NAME_FILE | {"mode": 512}]}}, "downwardAPI.mode", "0 and 0777"),
        ({"downwardAPI": {"items": [{"path": "a"}]}}, "downwardAPI", "one of fieldRef and resourceFieldRef"),
        ({"configMap": {}}, "configMap.name", "Required value"),
        ({"secret": {"name": "s", "items": [{"key": "a", "path": "../a"}]}}, "items[0].path", "must not contain '..'"),
        ({"serviceAccountToken": TOKEN | {"expirationSeconds": 599}}, "expirationSeconds", "less than 10 minutes"),
        ({"serviceAccountToken": TOKEN | {"path": "..data"}}, "projected.path", "must not start with '..'"),
        ({"clusterTrustBundle": BUNDLE | {"name": "x"}}, "clusterTrustBundle", "only one of name and signerName"),
        ({"clusterTrustBundle": {"path": "a"}}, "clusterTrustBundle", "either name or signerName"),
        ({"podCertificate": CERTIFICATE | {"maxExpirationSeconds": 3599}}, "maxExpirationSeconds", ">= 3600"),
        ({"podCertificate": CERTIFICATE | {"maxExpirationSeconds": 7862401}}, "maxExpirationSeconds", "<= 7862400"),
        (
            {"podCertificate": CERTIFICATE | {"signerName": "kubernetes.io/x", "maxExpirationSeconds": 86401}},
            "maxExpirationSeconds",
            "<= 86400",
        ),
        ({"podCertificate": CERTIFICATE | {"keyType": "RSA"}}, "keyType", "Unsupported value"),
        ({"serviceAccountToken": TOKEN, "configMap": {"name": "c"}}, "sources[0]", "more than 1 volume type"),
    ],
)
def test_others_are_refused(source: dict[str, Any], where: str, why: str) -> None:
    [error] = projected_errors(source)
    assert where in error
    assert why in error


def test_two_sources_cannot_write_one_file() -> None:
    [error] = projected_errors({"clusterTrustBundle": BUNDLE}, {"podCertificate": CERTIFICATE | {"keyPath": "ca.crt"}})
    assert "conflicting duplicate paths" in error
