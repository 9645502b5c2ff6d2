"""One planted bug of ``shop_operator.py`` for each oracle and kind of plan that ``examples/explore`` does not cover."""

import asyncio
import shlex
import sys
from pathlib import Path

import pytest

from orchestrator.testing.explore.page import write_files
from orchestrator.testing.explore.scenario import load_scenario
from orchestrator.testing.explore.search import Search

OPERATOR = (sys.executable, "-IS", str(Path(__file__).with_name("shop_operator.py")))
DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: shops.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: shops, kind: Shop}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          status: {type: object, x-kubernetes-preserve-unknown-fields: true}
          spec:
            type: object
            required: [version]
            properties:
              version: {type: integer}
              theme: {type: string}
              settings: {type: object, additionalProperties: {type: string}}
"""
SPECS = {
    "create.yaml": "{version: 1, theme: dark, settings: {sale: summer}}",
    "update.yaml": "{version: 2, theme: dark}",
}
STEPS = (*SPECS, shlex.join([*OPERATOR, "delete"]))
PLANTED_BUGS = {
    "finalizer": ("rejected-8e53d4", "step 3: a command ended with 1; its last output:\n  the shop stays"),
    "memory": ("restart-e129b7", "step 1: secret/login: data.password gets a new value; in the good runs it stays"),
    "rotation": ("rejected-3adc8a", "step 2: secret/token: data.token keeps its value; in the good runs it changes"),
    "backup": ("rejected-7c9b5f", "step 2: configmap/backup is created 0 times, expected 1"),
    "read": ("read-9b4222", "step 2: secret/key: data.key gets a new value; in the good runs it stays"),
    "deaf": ("deleted-a42876", "step 1: configmap/settings is restored only when the operator restarts"),
    "merge": (
        "fresh-d5ec5a",
        "step 2: configmap/settings: data.sale is summer after the update, but absent after a fresh creation",
    ),
    "optional": ("omitted-650a57", "step 1: the operator crashes: KeyError: 'theme'"),
    "race": ("early-5567f6", "step 1: configmap/settings is missing"),
}
"""For each bug, a plan that shows it and the finding."""
PLANS = [plan for plan, _ in PLANTED_BUGS.values()]

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="podium explore needs Linux")


def search(folder, *arguments, only=(), steps=STEPS):
    (folder / "definition.yaml").write_text(DEFINITION)
    for name, spec in SPECS.items():
        (folder / name).write_text(
            f"{{apiVersion: example.com/v1, kind: Shop, metadata: {{name: shop}}, spec: {spec}}}"
        )
    scenario = load_scenario([*OPERATOR, *arguments], folder, setup=["definition.yaml"], steps=steps, patience=1)
    started = Search(scenario, only=only, jobs=5)
    asyncio.run(started.run())
    assert not started.report.problem
    return started.report


@pytest.mark.slow
def test_each_planted_bug_is_a_finding_of_its_own(tmp_path):
    report = search(tmp_path, *PLANTED_BUGS, "leak", "invalid", only=PLANS)
    assert {trial.plan.id: trial.headline for trial in report.trials} == dict(PLANTED_BUGS.values())
    assert len(report.findings) == len(PLANTED_BUGS)
    text = report.format_text()
    assert "NOTE without faults: configmap/forgotten outlives shop/shop" in text
    assert 'NOTE without faults: the server refuses to create services: Service "shop" is invalid' in text
    assert (
        "step 2: the operator creates configmap/backup; changes secret/token, shop/shop; del" in report.format_start()
    )
    write_files(report, tmp_path)
    assert "step 1: create secret/login" in (tmp_path / "no-fault.log").read_text()


@pytest.mark.slow
def test_the_corrected_operator_passes_the_same_plans(tmp_path):
    report = search(tmp_path, only=PLANS)
    assert report.format_text() == f"{len(PLANS)} passed, 0 failed (0 findings), 0 not triggered, 0 inconclusive"


@pytest.mark.nightly
def test_a_job_with_a_ttl_of_zero_causes_no_finding(tmp_path):
    report = search(tmp_path, "job", steps=["create.yaml", "true"], only=["crash-*", "lost-*", "rejected-*"])
    assert report.format_text() == "6 passed, 0 failed (0 findings), 0 not triggered, 0 inconclusive"


@pytest.mark.nightly
@pytest.mark.slow
@pytest.mark.parametrize(
    ("bug", "headline"),
    [
        ("loop", "step 1: the operator does not stop making requests"),
        ("stuck", "step 2: shop/shop stays after its deletion, for the finalizer example.com/shop"),
    ],
)
def test_a_single_sample_shows_a_loop_and_a_stuck_finalizer(tmp_path, bug, headline):
    report = search(tmp_path, bug, steps=["create.yaml"], only=["omitted-*"])
    assert [finding[0].headline for finding in report.findings] == [headline]


@pytest.mark.nightly
def test_restoring_objects_until_the_deletion_of_their_owner_arrives_is_no_hot_loop(tmp_path):
    report = search(tmp_path, "cached", steps=["create.yaml"], only=["slow-*"])
    assert report.format_text() == "6 passed, 0 failed (0 findings), 0 not triggered, 0 inconclusive"
