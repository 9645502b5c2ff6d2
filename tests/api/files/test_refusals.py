"""The API server's refusals are explained by the line and in the user's terms, for an apply and for a create."""

import pytest

from orchestrator import Cluster
from orchestrator.api.files.manifests import parse_manifests
from orchestrator.api.files.refusals import explain_refusal
from orchestrator.apimachinery.status_error import StatusError
from orchestrator.client.kinds import PODS, SECRETS
from orchestrator.client.protocol import Options

POD = """apiVersion: v1
kind: Pod
metadata:
  name: web
  namespace: default
  labels: {app.kubernetes.io/version: "1.10"}
spec:
  containers:
  - name: web
    image: web
    args: [serve, "80"]
    env:
    - {name: DEBUG, value: "yes"}
    - {name: PORT, value: "8080"}
    ports:
    - containerPort: 81
"""
MISTAKES = [
    ('"8080"', "8080", "line 14: spec.containers[0].env[1].value must be text; put 8080 in quotes"),
    ('"yes"', "yes", "line 13: spec.containers[0].env[0].value must be text; put yes in quotes"),
    ('"1.10"', "1.10", "line 6: metadata.labels.app.kubernetes.io/version must be text; put 1.10 in quotes"),
    ('"80"', "80", "line 11: spec.containers[0].args[1] must be text; put 80 in quotes"),
    ("81", '"81"', "line 16: spec.containers[0].ports[0].containerPort must be a number; remove the quotes around 81"),
    ("- containerPort", "  containerPort", "line 15: spec.containers[0].ports must be a list; begin each item with"),
    (
        "    ports:",
        "    resources: {limits: {cpu: 1500m, memory: 512mb}}\n    ports:",
        "line 15: spec.containers[0].resources.limits.memory must be a quantity such as 512Mi",
    ),
    ("image:", "imag:", "line 10: spec.containers[0] has no field 'imag'"),
    ("81", "70000", 'line 16: Pod "web" is invalid: spec.containers[0].ports[0].containerPort: Invalid value'),
    ("    image: web\n", "", 'line 9: Pod "web" is invalid: spec.containers[0].image: Required value'),
]


async def test_each_mistake_is_located_and_explained():
    async with Cluster(nodes=0, clock="virtual") as cluster:
        for old, new, message in MISTAKES:
            [manifest] = parse_manifests("web.yaml", POD.replace(old, new))
            with pytest.raises(StatusError) as applied:
                await cluster.client.apply(PODS, manifest.object)
            with pytest.raises(StatusError) as created:
                await cluster.client.create(PODS, manifest.object, options=Options(field_validation="Strict"))
            for raised in (applied, created):
                assert f"web.yaml: {message}" in explain_refusal(manifest, raised.value)


async def test_an_embedded_cluster_notes_the_line_in_its_error():
    async with Cluster(nodes=0, clock="virtual") as cluster:
        with pytest.raises(StatusError, match=r"the text: line 14: .* put 8080 in quotes"):
            await cluster.apply(POD.replace('"8080"', "8080"))


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ("stringData: {pin: 73519846}", "stringData.pin must be text; put the value in quotes"),
        ("stringData: '73519846'", "stringData must be a mapping; it is another kind of value"),
        (
            "data: {a: YQ==, pin: 73519846!}",
            "data.pin must be encoded in base64; put plain text under stringData instead",
        ),
    ],
)
async def test_the_refusal_of_a_secret_does_not_quote_its_value(body, message):
    text = f"apiVersion: v1\nkind: Secret\nmetadata: {{name: a, namespace: default}}\n{body}"
    [manifest] = parse_manifests("a.yaml", text)
    async with Cluster(nodes=0, clock="virtual") as cluster:
        with pytest.raises(StatusError) as raised:
            await cluster.client.apply(SECRETS, manifest.object)
    assert explain_refusal(manifest, raised.value) == f"a.yaml: line 4: {message}"
