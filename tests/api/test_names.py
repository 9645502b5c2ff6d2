"""The rule for the names of each kind."""

from typing import Any

import pytest

from orchestrator.api.rules import find_rules

RBAC, CERTIFICATES = "rbac.authorization.k8s.io", "certificates.k8s.io"
BUNDLE = {"trustBundle": "-----BEGIN CERTIFICATE-----"}


def name_errors(group: str, kind: str, name: str, **fields: Any) -> list[str]:
    rules = find_rules(group, kind)
    metadata = {"name": name, **({"namespace": "default"} if rules.namespaced else {})}
    obj = {"kind": kind, "roleRef": {"kind": "Role", "name": "r"}, "metadata": metadata, **fields}
    return [error.detail for error in rules.validate(obj) if str(error.field) == "metadata.name"]


@pytest.mark.parametrize(
    ("group", "kind"),
    [
        *((RBAC, kind) for kind in ("Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding")),
        (CERTIFICATES, "CertificateSigningRequest"),
        ("policy", "PodDisruptionBudget"),
        ("", "Event"),
    ],
)
def test_some_kinds_allow_every_name_that_fits_into_a_path(group: str, kind: str) -> None:
    assert name_errors(group, kind, "System:a_b") == []
    assert name_errors(group, kind, "a/b") == ["may not contain '/'"]


@pytest.mark.parametrize(
    ("group", "kind"), [("", "ConfigMap"), ("apps", "Deployment"), (CERTIFICATES, "ClusterTrustBundle")]
)
def test_other_kinds_allow_no_colon(group: str, kind: str) -> None:
    assert len(name_errors(group, kind, "a:b", spec={})) == 1


def test_the_name_of_a_trust_bundle_begins_with_its_signer() -> None:
    spec = {"signerName": "test.test/signer-one", **BUNDLE}
    assert name_errors(CERTIFICATES, "ClusterTrustBundle", "test.test:signer-one:a", spec=spec) == []
    [error] = name_errors(CERTIFICATES, "ClusterTrustBundle", "a", spec=spec)
    assert (
        error
        == "ClusterTrustBundle for signerName test.test/signer-one must be named with prefix test.test:signer-one:"
    )
    [error] = name_errors(CERTIFICATES, "ClusterTrustBundle", "a:b", spec=BUNDLE)
    assert error == 'ClusterTrustBundle without signer name must not have ":" in its name'


@pytest.mark.parametrize(
    ("signer", "errors"),
    [
        ("row.example.com/foo-1.bar", 0),
        ("example.com", 1),
        ("example.com/a/b", 1),
        ("example/a", 1),
        ("example.com/a:b", 1),
        ("", 1),
    ],
)
def test_a_signer_has_a_domain_and_a_path(signer: str, errors: int) -> None:
    owners = {f"{owner}{part}": "a" for owner in ("pod", "serviceAccount", "node") for part in ("Name", "UID")}
    obj: Any = {"metadata": {"name": "r", "namespace": "default"}, "spec": {**owners, "signerName": signer}}
    rules = find_rules(CERTIFICATES, "PodCertificateRequest")
    rules.default(obj)
    assert [str(error.field) for error in rules.validate(obj)] == ["spec.signerName"] * errors
