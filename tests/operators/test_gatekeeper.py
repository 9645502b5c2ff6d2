"""Gatekeeper makes a kind and a policy of each template, and judges what is written and what exists."""

from typing import Any

import pytest

from tests.e2e.daemon import CommandFailed, Daemon
from tests.e2e.space import NamespaceClient
from tests.operators.building import GoModule, import_image

pytestmark = pytest.mark.operators
MODULE = GoModule("github.com/open-policy-agent/gatekeeper/v3", "v3.23.1", replaced=("k8s.io/apiserver v0.36.2",))
TARGET = "admission.k8s.gatekeeper.sh"
REGO = """
package owned
violation[{"msg": msg}] {
  not input.review.object.metadata.labels[input.parameters.label]
  msg := sprintf("label %v is missing", [input.parameters.label])
}
"""
CEL = {
    "engine": "K8sNativeValidation",
    "source": {
        "generateVAP": True,
        "validations": [{"expression": "object.spec.replicas <= variables.params.most", "message": "too many"}],
    },
}


@pytest.fixture(scope="module", autouse=True)
def installed(cluster: Daemon) -> None:
    import_image(f"openpolicyagent/gatekeeper:{MODULE.version}", MODULE.program(), "/manager")
    manifest = (MODULE.folder() / "deploy/gatekeeper.yaml").read_text()
    cluster.apply(manifest.replace("imagePullPolicy: Always", "imagePullPolicy: IfNotPresent"))
    for name in ("controller-manager", "audit"):
        cluster.kubectl(
            "-n", "gatekeeper-system", "rollout", "status", f"deployment/gatekeeper-{name}", "--timeout=180s",
            timeout=190,
        )  # fmt: skip


def template(kind: str, parameter: dict[str, Any], **target: Any) -> dict[str, Any]:
    schema = {"type": "object", "properties": parameter}
    definition = {"spec": {"names": {"kind": kind}, "validation": {"openAPIV3Schema": schema}}}
    return {
        "apiVersion": "templates.gatekeeper.sh/v1",
        "kind": "ConstraintTemplate",
        "metadata": {"name": kind.lower()},
        "spec": {"crd": definition, "targets": [{"target": TARGET, **target}]},
    }


def constraint(space: NamespaceClient, kind: str, matched: str, **parameters: Any) -> dict[str, Any]:
    group, _, name = matched.rpartition("/")
    match = {"namespaces": [space.namespace], "kinds": [{"apiGroups": [group], "kinds": [name]}]}
    spec = {"match": match, "parameters": parameters}
    return {
        "apiVersion": "constraints.gatekeeper.sh/v1beta1",
        "kind": kind,
        "metadata": {"name": space.namespace},
        "spec": spec,
    }


def wait_until_established(space: NamespaceClient, kind: str) -> None:
    """Wait for the definition that Gatekeeper makes of the template."""
    name = f"crd/{kind.lower()}.constraints.gatekeeper.sh"
    space.wait(name, lambda: space("wait", "--for=condition=Established", name, "--timeout=1s"))


def wait_for_rejection(space: NamespaceClient, *command: str) -> str:
    """Wait until Gatekeeper enforces the constraint, and return the error message of the command."""

    def try_command() -> str:
        try:
            space(*command, "--dry-run=server")
        except CommandFailed as failure:
            return failure.output
        return ""

    text: str = space.wait("a refusal", try_command)
    return text


def test_objects_that_violate_a_constraint_are_refused_and_found(space: NamespaceClient) -> None:
    space("create", "configmap", "before")
    space.apply(template("Owned", {"label": {"type": "string"}}, rego=REGO))
    wait_until_established(space, "Owned")
    space.apply(constraint(space, "Owned", "ConfigMap", label="owner"))
    assert "label owner is missing" in wait_for_rejection(space, "create", "configmap", "after")
    violations = space.wait(
        "the audit", lambda: space.json("get", "owned", space.namespace)["status"]["violations"], 120
    )
    assert "before" in {violation["name"] for violation in violations}
    space("delete", "constrainttemplate", "owned")
    space("wait", "--for=delete", "crd/owned.constraints.gatekeeper.sh", "--timeout=30s")


def test_a_template_becomes_an_admission_policy(space: NamespaceClient) -> None:
    space.apply(template("Few", {"most": {"type": "integer"}}, code=[CEL]))
    wait_until_established(space, "Few")
    manifest = constraint(space, "Few", "apps/Deployment", most=3)
    points = [{"name": "vap.k8s.io"}]
    manifest["spec"] |= {
        "enforcementAction": "scoped",
        "scopedEnforcementActions": [{"action": "deny", "enforcementPoints": points}],
    }
    space.apply(manifest)
    message = wait_for_rejection(space, "create", "deployment", "web", "--image=web", "--replicas=4")
    assert "ValidatingAdmissionPolicy 'gatekeeper-few'" in message
    assert "too many" in message
