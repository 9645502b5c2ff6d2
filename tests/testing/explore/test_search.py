"""``podium explore`` with real operators. CI runs chosen plans, and the full suite whole searches."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest
import yaml

from tests.support.polling import block_until

ROOT = Path(__file__).parents[3]
EXAMPLE = ROOT / "examples/explore"
KOPF = (sys.executable, "-m", "kopf", "run", "--all-namespaces", "--standalone")
PODIUM = (sys.executable, "-m", "orchestrator.cli.main")
STEPS = ("1-create.yaml", "2-upgrade.yaml", "3-tidy.yaml")
ALL_STEPS = [f"--step={step}" for step in STEPS]
ONE_STEP = ("--step=1-create.yaml", "--step=true")
PLANTED_BUGS = {
    "rejected-25d526": "step 1: service/docs is missing",
    "rejected-942877": "step 2: deployment/docs: spec.template.spec.containers.wiki.image is wiki:1, expected wiki:2",
    "missed-fb4166": "step 3: configmap/docs-search exists, but not in the good runs",
    "crash-9f0311": "step 1: configmap/docs-page-* #2 exists, but not in the good runs",
}
"""A plan that shows each bug, and its finding."""
HOT_LOOP = """
import itertools, threading
from lightkube import Client
from lightkube.resources.core_v1 import ConfigMap

client = Client(field_manager="hot")
threading.Thread(target=lambda: list(client.watch(ConfigMap))).start()
for count in itertools.count():
    client.apply(ConfigMap.from_dict({"metadata": {"name": "counter"}, "data": {"count": str(count)}}))
"""

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="podium explore needs Linux")


@pytest.fixture(autouse=True)
def _use_this_tree(monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT))


def build_command(output, *arguments):
    return [*PODIUM, "explore", f"--output={output}", "--setup=definition.yaml", "--patience=2", "--jobs=2", *arguments]


def search(output, code, *arguments):
    """Returns the JSON report and the output."""
    result = subprocess.run(build_command(output, *arguments), cwd=EXAMPLE, capture_output=True, text=True)
    assert result.returncode == code, result.stdout + result.stderr
    return json.loads((output / "report.json").read_text()), result.stdout + result.stderr


def list_summaries(report):
    return [finding["summary"] for finding in report["findings"]]


@pytest.mark.nightly
@pytest.mark.slow
def test_the_four_planted_bugs_are_found_and_reported(tmp_path):
    report, text = search(
        tmp_path, 1, *ALL_STEPS, *(f"--only={plan}" for plan in PLANTED_BUGS), "--", *KOPF, "buggy.py"
    )
    assert {finding["plans"][0]: finding["summary"] for finding in report["findings"]} == PLANTED_BUGS
    assert "when in step 1 the operator crashes after: create configmap/docs-page-*" in text
    assert all(f"--only {finding['plans'][0]} -- " in finding["repeat"] for finding in report["findings"])
    assert ElementTree.parse(tmp_path / "junit.xml").getroot().get("failures") == "4"
    assert "create configmap/docs-page-*\n← then the crash" in (tmp_path / "report.html").read_text()


@pytest.mark.nightly
@pytest.mark.slow
def test_the_corrected_operator_passes_in_a_pytest_test(explore, capsys):
    setup, steps = [EXAMPLE / "definition.yaml"], [EXAMPLE / step for step in STEPS]
    explore(*KOPF, EXAMPLE / "corrected.py", setup=setup, steps=steps, patience=2, jobs=2, only=list(PLANTED_BUGS))
    assert "4 passed, 0 failed" in capsys.readouterr().out


@pytest.mark.nightly
@pytest.mark.slow
def test_a_missing_rbac_rule_is_found(tmp_path):
    options = ("--setup=rbac.yaml", "--service-account=wiki-operator")
    report, _ = search(tmp_path, 1, *ONE_STEP, *options, "--", *KOPF, "corrected.py")
    assert list_summaries(report) == [
        "step 1: no RBAC rule lets system:serviceaccount:default:wiki-operator create secrets"
    ]


@pytest.mark.nightly
@pytest.mark.slow
def test_an_upgrade_that_replaces_pods_is_found(tmp_path):
    old = f"--upgrade-from=WIKI_IMAGE=old {' '.join(KOPF)} corrected.py"
    report, _ = search(tmp_path, 1, *ONE_STEP, old, "--only=upgrade", "--", *KOPF, "corrected.py")
    [summary] = list_summaries(report)
    assert summary.endswith("spec.template.spec.containers.wiki.image of deployment/docs changes from old:1 to wiki:1")


@pytest.mark.nightly
@pytest.mark.slow
def test_the_action_fails_with_the_output_of_an_operator_that_does_not_start(tmp_path):
    steps = yaml.safe_load((ROOT / "action.yml").read_text())["runs"]["steps"]
    [script] = [step["run"] for step in steps if step.get("id") == "explore"]
    environment = {**os.environ, "RUNNER_TEMP": str(tmp_path), "PATH": f"{Path(sys.executable).parent}:/usr/bin:/bin"}
    environment["PODIUM_ARGUMENTS"] = "--step true --jobs 1 -- sh -c 'echo no licence; exit 3'\n"
    result = subprocess.run(["bash", "-ec", script], env=environment, capture_output=True, text=True)
    assert result.returncode == 2
    assert "the operator ended with 3 at its start; its last output:\n  no licence" in result.stderr
    assert ElementTree.parse(tmp_path / "podium-explore/junit.xml").getroot().get("errors") == "1"


@pytest.mark.nightly
@pytest.mark.slow
@pytest.mark.parametrize(("number", "code"), [(signal.SIGINT, 130), (signal.SIGKILL, -signal.SIGKILL)])
def test_no_process_outlives_a_search_that_is_ended(tmp_path, number, code):
    record = tmp_path / "record"
    operator = f'(setsid sleep 600 & echo $! "$KUBECONFIG" > {record}); exec sleep 600'
    command = build_command(tmp_path, "--step=true", "--jobs=1", "--", "sh", "-c", operator)
    with subprocess.Popen(command, cwd=EXAMPLE, stderr=subprocess.PIPE) as process:
        block_until(lambda: record.exists() and record.read_text(), timeout_seconds=240)
        process.send_signal(number)
        process.communicate()  # The workers hold the pipe until they have cleaned up.
    orphan, kubeconfig = record.read_text().split()
    assert (process.returncode, Path("/proc", orphan).exists(), Path(kubeconfig).exists()) == (code, False, False)


@pytest.mark.nightly
def test_a_hot_loop_is_found_without_a_fault(tmp_path):
    report, _ = search(tmp_path, 1, "--step=true", "--", sys.executable, "-c", HOT_LOOP)
    [summary] = list_summaries(report)
    assert summary.endswith("the operator does not stop writing: patch configmap/counter (data.count)")


@pytest.mark.nightly
def test_a_whole_search_finds_the_planted_bugs(tmp_path):
    report, _ = search(tmp_path, 1, *ALL_STEPS, "--", *KOPF, "buggy.py")
    assert set(list_summaries(report)) >= set(PLANTED_BUGS.values())


@pytest.mark.nightly
@pytest.mark.parametrize("steps", [ALL_STEPS, ALL_STEPS[:1]])
def test_a_whole_search_of_the_corrected_operator_finds_nothing(tmp_path, steps):
    report, _ = search(tmp_path, 0, *steps, "--", *KOPF, "corrected.py")
    assert all(note["summary"].endswith("is not restored") for note in report["noted"])  # It watches only Wikis.
    verdicts = [plan["verdict"] for plan in report["plans"] if not plan["id"].startswith("deleted-")]
    assert verdicts.count("passed") >= 0.85 * len(verdicts)
