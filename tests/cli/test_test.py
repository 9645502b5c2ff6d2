"""``podium test``: a command with a cluster of its own."""

import os
import re
import signal
import subprocess
import sys
from datetime import datetime
from pathlib import Path

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.test import build_environment, read_rules
from orchestrator.kubelet.runtime.behaviour import Behaviour, Rule
from tests.cli.starts import run_pair

pytestmark = pytest.mark.slow
PROGRAM = """
import os, sys
from kubernetes import client, config
config.load_kube_config()
core = client.CoreV1Api()
print(len(core.list_node().items), os.environ["KUBECONFIG"])
spec = {"nodeSelector": {"a": "b"}, "containers": [{"name": "c", "image": "x:1"}]}
core.create_namespaced_pod("default", {"metadata": {"name": "p"}, "spec": spec})
sys.exit(int(sys.argv[1]))
"""
HOURLY_JOB_PROGRAM = """
from kubernetes import client, config, watch
config.load_kube_config()
batch = client.BatchV1Api()
pod = {"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "x:1"}]}}
spec = {"schedule": "@hourly", "jobTemplate": {"spec": {"template": pod}}}
batch.create_namespaced_cron_job("default", {"metadata": {"name": "c"}, "spec": spec})
for event in watch.Watch().stream(batch.list_namespaced_job, "default", timeout_seconds=60):
    if event["object"].status.succeeded:
        print("done")
        break
"""
POLLING_PROGRAM = """
from kubernetes import client, config
config.load_kube_config()
batch = client.BatchV1Api()
pod = {"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "x:1"}]}}
batch.create_namespaced_job("default", {"metadata": {"name": "j"}, "spec": {"template": pod}})
while not (status := batch.read_namespaced_job("j", "default").status).succeeded:
    pass
print((status.completion_time - status.start_time).seconds // 60)
"""
PODIUM = f'podium() {{ {sys.executable} -m orchestrator.cli.main "$@"; }}'


def start_podium_test(folder: Path, *arguments: str) -> subprocess.Popen[str]:
    environment = {**os.environ, "TMPDIR": str(folder), "PYTHONPATH": str(Path(__file__).parents[2])}
    return subprocess.Popen(
        [sys.executable, "-m", "orchestrator.cli.main", "test", *arguments],
        env=environment,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )


def wait_for_exit(process: subprocess.Popen[str]) -> tuple[int, str, str]:
    with process:
        try:
            out, err = process.communicate(timeout=120)
        except subprocess.TimeoutExpired:
            process.terminate()  # reaches the command too
            raise
    return process.returncode, out, err


def test_the_command_gets_a_cluster_and_its_exit_code_is_passed_on(tmp_path: Path) -> None:
    processes = [
        start_podium_test(tmp_path, "--nodes", str(n), "--", sys.executable, "-c", PROGRAM, str(n)) for n in (2, 3)
    ]
    results = [wait_for_exit(process) for process in processes]
    assert [code for code, _, _ in results] == [2, 3]
    assert [out.split()[0] for _, out, _ in results] == ["2", "3"]
    assert results[0][1].split()[1] != results[1][1].split()[1]
    assert re.search("default/p  Pending  fits no node: .*a=b", results[0][2])
    assert list(tmp_path.iterdir()) == []


def test_the_command_finds_this_cluster_and_these_stand_ins(tmp_path: Path) -> None:
    inherited = {"USE_EXISTING_CLUSTER": "true", "KUBECONFIG": "other", "KUBEBUILDER_ASSETS": "binaries"}
    environment = build_environment(tmp_path / "kubeconfig", {"KUBEBUILDER_ASSETS": "ours"}, inherited)
    assert (environment["USE_EXISTING_CLUSTER"], environment["KUBEBUILDER_ASSETS"]) == ("true", "ours")
    assert environment["KUBECONFIG"] == str(tmp_path / "kubeconfig")


@pytest.mark.parametrize(
    ("words", "code", "message"),
    [
        (["--", "true"], 0, ""),
        (["--", "sh", "-c", "kill -9 $$"], 137, "sh ended with 137"),
        (["--", "no-such-command"], 127, "cannot run no-such-command: No such file or directory"),
        ([], 2, "expected a command"),
        (["--nodes", "-1", "--", "true"], 2, "expected 0 to 5000 nodes, found -1"),
        (["--config", "missing.yaml", "--", "echo", "ran"], 2, "cannot read missing.yaml: No such file"),
        (["--behaviours", "missing.yaml", "--", "echo", "ran"], 2, "cannot read missing.yaml: No such file"),
    ],
)
def test_commands_that_need_no_cluster_end_at_once(words: list[str], code: int, message: str, tmp_path: Path) -> None:
    result = wait_for_exit(start_podium_test(tmp_path, *words))
    assert result[:2] == (code, ""), result[2]
    assert message in result[2]
    assert bool(message) == bool(result[2])
    assert list(tmp_path.iterdir()) == []


def test_two_at_once_have_clusters_of_their_own_and_leave_nothing_behind(tmp_path: Path) -> None:
    assert run_pair(tmp_path) == []


def test_a_signal_reaches_the_command(tmp_path: Path) -> None:
    process = start_podium_test(
        tmp_path, "--", "sh", "-c", "trap 'echo bye; exit 5' TERM; echo ready; while :; do sleep 0.05; done"
    )
    assert process.stdout is not None
    assert process.stdout.readline() == "ready\n"
    process.send_signal(signal.SIGTERM)
    assert wait_for_exit(process)[:2] == (5, "bye\n")
    assert list(tmp_path.iterdir()) == []


def test_virtual_time_passes_while_a_client_waits(tmp_path: Path) -> None:
    """An hour of virtual time passes; ``wait_for_exit`` would not wait that long."""
    assert wait_for_exit(start_podium_test(tmp_path, "--virtual", "--", sys.executable, "-c", HOURLY_JOB_PROGRAM))[
        :2
    ] == (0, "done\n")


def test_a_client_that_polls_sees_a_job_run_as_long_as_its_behaviour_says(tmp_path: Path) -> None:
    rules = tmp_path / "rules.yaml"
    rules.write_text("[{image: 'x:*', runSeconds: 3600}]")
    result = wait_for_exit(
        start_podium_test(
            tmp_path, "--virtual", "--behaviours", str(rules), "--", sys.executable, "-c", POLLING_PROGRAM
        )
    )
    assert result[:2] == (0, "60\n"), result[2]


def test_advancing_costs_only_the_requested_time(tmp_path: Path) -> None:
    script = f"{PODIUM}; for i in 1 2 3; do podium advance 1s; done"
    out = wait_for_exit(start_podium_test(tmp_path, "--virtual", "--", "sh", "-c", script))[1]
    first, *later = (datetime.fromisoformat(line.split()[-1]) for line in out.splitlines())
    assert [(timestamp - first).seconds for timestamp in later] == [1, 2]


def test_short_commands_do_not_use_up_an_outage(tmp_path: Path) -> None:
    script = f"{PODIUM}; podium fault outage 30; ! podium get ns && podium advance 30s && podium get ns"
    code, _, err = wait_for_exit(start_podium_test(tmp_path, "--virtual", "--", "sh", "-c", script))
    assert code == 0, err
    assert "its response broke off" in err


@pytest.mark.parametrize("start", ["", "runtime: simulated\nbehaviours: "])
def test_rules_are_a_list_or_the_setting_of_a_daemon(start: str, tmp_path: Path) -> None:
    (tmp_path / "rules.yaml").write_text(start + "[{image: a, exitCode: 3}]")
    assert read_rules(tmp_path / "rules.yaml") == [Rule(Behaviour(exit_code=3), image="a")]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[", "is not YAML"),
        ("", "expected a list of rules"),
        ("image: a", "expected a list of rules"),
        ("[{}, {runSecond: 1}]", r"behaviours\[1\]: .*runSecond"),
    ],
)
def test_a_mistake_in_the_rules_is_named(text: str, message: str, tmp_path: Path) -> None:
    (tmp_path / "rules.yaml").write_text(text)
    with pytest.raises(CommandError, match=f"rules.yaml.*{message}"):
        read_rules(tmp_path / "rules.yaml")


def run_with_settings(folder: Path, settings: str, script: str, *options: str) -> tuple[int, str, str]:
    (folder / "podium.yaml").write_text(settings)
    words = ("--config", str(folder / "podium.yaml"), *options, "--", "sh", "-c", f"{PODIUM}; {script}")
    return wait_for_exit(start_podium_test(folder, *words))


def test_settings_apply_in_memory_and_the_report_names_simulated_containers(tmp_path: Path) -> None:
    settings = "{nodes: 3, dataDir: lasting, behaviours: [{image: web, logLines: [hello]}]}"
    script = "podium run p --image web && podium wait pod/p --for condition=Ready && podium logs p && podium get nodes"
    code, out, err = run_with_settings(tmp_path, settings, f"{script} && podium exec p -- date; false", "--nodes", "2")
    assert (code, "hello" in out, out.count("node-")) == (1, True, 2), err
    assert "it ignores dataDir" in err
    assert 'Add the rule {image: "web", commands: [{command: "date", exitCode: 0, output: ""}]}' in err
    assert "simulated containers:\n  log read of default/p, container p\n  exec in default/p, container p\n" in err
    assert "--runtime docker" in err
    assert not (tmp_path / "lasting").exists()


def test_options_for_a_cluster_in_memory_are_refused_with_the_settings_of_a_daemon(tmp_path: Path) -> None:
    code, _, err = run_with_settings(tmp_path, "nodePrefix: box", "true", "--virtual")
    assert (code, "has settings that need a daemon" in err) == (2, True)


@pytest.mark.e2e
def test_the_setting_images_applies_to_the_process_runtime(tmp_path: Path) -> None:
    settings = "{runtime: process, images: {'greeter:1': [echo, hello]}}"
    script = "podium run p --image greeter:1 --restart Never; until podium logs p | grep hello; do sleep 0.1; done"
    code, out, err = run_with_settings(tmp_path, settings, script)
    assert (code, out.splitlines()[-1]) == (0, "hello"), err


def test_a_command_advances_time_and_injects_faults(tmp_path: Path) -> None:
    script = f"""
    podium() {{ {sys.executable} -m orchestrator.cli.main "$@"; }}
    podium fault refuse 503 --verb list --path configmaps --times 1 && ! podium get configmaps && podium get configmaps
    podium fault kill control-plane/scheduler
    podium advance 12h
    """
    code, out, err = wait_for_exit(start_podium_test(tmp_path, "--nodes", "0", "--virtual", "--", "sh", "-c", script))
    lines = out.splitlines()
    assert (code, lines[0]) == (0, "answer the next 1 list requests for configmaps of * with 503"), err
    assert "kube-root-ca.crt" in out
    assert "actor crashed" not in err
    assert lines[-1].startswith("it is 20")


@pytest.mark.parametrize(("options", "setting", "code"), [((), "", 0), (("--strict",), "faults: true", 1)])
def test_a_pass_names_invented_results_and_unused_staging(tmp_path: Path, options, setting: str, code: int) -> None:
    (tmp_path / "podium.yaml").write_text(f"{setting}\nbehaviours: [{{image: mistyped, exitCode: 3}}]")
    script = f"""{PODIUM}
    podium create job migrate --image busybox -- sh -c 'exit 1'
    podium wait --for condition=Complete job/migrate
    podium fault refuse 500 --who nobody
    """
    process = start_podium_test(tmp_path, *options, f"--config={tmp_path / 'podium.yaml'}", "--", "sh", "-ec", script)
    errors = process.communicate()[1]
    assert [line.partition(". ")[0] for line in errors.splitlines() if line.startswith("podium test:")] == [
        "podium test: a container succeeded without running `sh -c 'exit 1'` of the image busybox",
        "podium test: no container matched the rule for the image mistyped (exit_code=3)",
        "podium test: a fault never matched a request: answer the requests of nobody with 500",
    ], errors
    assert process.returncode == code


@pytest.mark.parametrize("settings", ["nodes: 1", "faults: true"], ids=["in memory", "daemon"])
def test_a_missing_csi_driver_is_named_but_fails_no_strict_run(tmp_path: Path, settings: str) -> None:
    container = "{name: main, image: web, volumeMounts: [{name: keys, mountPath: /keys}]}"
    spec = "{containers: [" + container + "], volumes: [{name: keys, csi: {driver: vault}}]}"
    (tmp_path / "pod.yaml").write_text(f"apiVersion: v1\nkind: Pod\nmetadata: {{name: web}}\nspec: {spec}")
    script = f"podium apply -f {tmp_path / 'pod.yaml'} && podium wait pod/web --for condition=Ready"
    code, _, err = run_with_settings(tmp_path, settings, script, "--strict")
    assert (code, "podium test: a pod started without the CSI driver vault" in err) == (0, True), err
