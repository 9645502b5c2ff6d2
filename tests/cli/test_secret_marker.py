"""A marker in a Secret reaches no output and no file of other users, and no command uses a deprecated API.

A new command needs a line in ``SCRIPT``.
"""

import gzip
import json
import os
import re
import shlex
import signal
import subprocess
import sys
from base64 import b64encode
from pathlib import Path

import pytest

from orchestrator.apiserver.http.routing import CORE_RESOURCES
from orchestrator.cli.main import index_commands, main
from orchestrator.cli.remote.access import load_access
from orchestrator.cli.remote.connection import ApiConnection, ApiError
from tests.apiserver.http.route_access import ROUTES, RULES

MARKER = "zq7marker4xk"
MARKER_FORMS = [MARKER.encode(), *(b64encode(MARKER[start : start + 9].encode()) for start in range(3))]
"""The marker, and a part of its base64 form for each of its three possible alignments in a longer value."""
READING_ROUTES = {CORE_RESOURCES, "/podium/v1/history", "/podium/v1/at/{moment}/{path...}"}
"""The routes that return the Secret itself, as ``get`` does."""


def format_secret(version):
    secret = {"apiVersion": "v1", "kind": "Secret", "stringData": {"password": f"{MARKER}-{version}"}}
    copy = json.dumps({"stringData": secret["stringData"]})
    annotations = {"kubectl.kubernetes.io/last-applied-configuration": copy, "example.com/original": copy}
    return json.dumps(secret | {"metadata": {"name": "vault", "annotations": annotations}})


INPUTS = {
    **{f"secret-{version}.json": format_secret(version) for version in (1, 2, 3)},
    "broken/type.yaml": f"{{apiVersion: v1, kind: Secret, metadata: {{name: a}}, stringData: [{MARKER}]}}",
    "broken/base64.yaml": f"{{apiVersion: v1, kind: Secret, metadata: {{name: b}}, data: {{key: {MARKER}!}}}}",
    "syntax.yaml": f"apiVersion: v1\nkind: Secret\nstringData:\n  password: *{MARKER}",
    "text.yaml": f"password={MARKER}",
    "colon.env": f"password: {MARKER}",
    "large.txt": MARKER * 30_000,  # Its request and response fill the audit log, which is then rotated.
    "trace.csv": "name,arrival,duration,cpu,memory\nbuild,0,1s,1,1Gi\n",
    "jobs.yaml": "jobs: [{name: secrets, namespace: a, jobIterations: 1, objects: [{objectTemplate: secret-1.json}]}]",
    "policy.yaml": "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: RequestResponse}]}",
    "settings.yaml": """
apiserver:
  {audit-policy-file: policy.yaml, audit-log-path: ../audit.log, audit-log-maxsize: 1, audit-log-compress: true}
""",
    "crashing.py": """
from orchestrator import Controller
class Crashing(Controller, kind="secrets"):
    def plan(self, secret, observed, now):
        raise RuntimeError("planned crash")
""",
    "test_failing.py": """
async def test_failing(cluster):
    await cluster.apply("secret-1.json")
    await cluster.apply("secret-2.json")
    await cluster.wait("secret/vault", "Ready", timeout=1)
""",
    "pod.yaml": """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: example}
spec:
  terminationGracePeriodSeconds: 1
  securityContext: {runAsUser: USER_ID}
  volumes:
    - {name: vault, secret: {secretName: vault}}
    - {name: scratch, emptyDir: {}}
    - {name: data, persistentVolumeClaim: {claimName: data}}
  containers:
    - name: main
      image: podium/sh
      command: [sh, -c, "while echo running; do sleep 0.2; done"]
      envFrom: [{secretRef: {name: vault}}]
      volumeMounts:
        [{name: vault, mountPath: /vault}, {name: scratch, mountPath: /scratch}, {name: data, mountPath: /data}]
""".replace("USER_ID", str(os.geteuid() or 1234)),
}
SCRIPT = f"""
0 up --detach --runtime process --listen 127.0.0.1:0 --config settings.yaml --manifests broken --manifests text.yaml
0 apply -f secret-1.json -f pod.yaml
0 wait pod/example --for condition=Ready --timeout 120s
0 exec example -- sh -c 'cp vault/password data/ && cp vault/password scratch/ && touch scratch/empty'
0 apply -f secret-2.json
1 apply -f broken
1 apply -f syntax.yaml
1 apply -f text.yaml
1 create -f broken
1 replace -f broken
1 create secret generic colon --from-env-file colon.env
0 create secret generic large --from-file large.txt
0 label secret/large size=large
2 diff -f broken
1 diff -f secret-3.json => data.password: *** (before) -> *** (after)
0 diff -f secret-2.json
1 diff secrets --at REVISION => data.password
1 diff secret/vault --at REVISION => data.password
0 history secret/vault => data.password
0 history secret/vault -o json => *** (revision
0 history secret/vault --revision REVISION => password
0 history secret/vault --revision REVISION -o json => password
1 diff -f secret-3.json --show-secrets
0 history secret/vault --show-secrets
0 history secret/vault --show-secrets -o json
0 history secret/vault --show-secrets --revision REVISION
0 get secret/vault -o yaml
0 get secrets,pods -o wide
0 describe secrets,pods => password
0 describe secret/vault --at REVISION
0 why secret/vault
0 why secret/vault --json
0 why pod/example
0 annotate secret/vault --list => example.com/original
1 patch secret/vault -p '{{"data": {{"a": "{MARKER}!"}}}}' => illegal base64
1 edit secret/vault => your text is kept
0 fork -- podium apply -f secret-3.json
0 delete secret/vault
0 undelete secret/vault
0 controller crashing:Crashing => planned crash
1 test -- podium apply -f secret-1.json -f broken
2 explore --step secret-1.json --jobs 1 --output ../explore -- false
0 bench run jobs.yaml --kubeconfig ../data/kubeconfig --json ../bench.json --html ../bench.html
0 simulate --trace trace.csv --nodes count=1,cpu=2,memory=2Gi --report ../trace.html
0 logs example
0 logs --daemon => type.yaml
0 logs --export ../logs.tar.gz
0 attach example => running
0 port-forward example :80 => 127.0.0.1
0 cp example:scratch/empty ../empty
0 create deployment web --image podium/sh --replicas 0
0 scale deployment/web --replicas 0
0 set env deployment/web MODE=test
0 rollout history deployment/web
0 autoscale deployment/web --max 2
0 expose deployment/web --port 80 --dry-run=server
0 run other --image podium/sh --dry-run=server
0 events -A -o yaml
? top pods
0 auth can-i get secrets
0 api-resources
0 api-versions
0 cluster-info
0 explain secret.data
1 advance 1s
1 fault heal
1 node add
0 list
0 status
0 status -o json
0 profile --duration 0.1s --report ../profile.html
? doctor
0 service install --print
0 token create
0 token delete --all => deleted
0 token list => there are no tokens
2 token delete
1 join => Podium runs
0 ui --print
0 kubeconfig --merge
0 certificate check
0 image list
0 version
0 completion bash
0 kind get clusters
2 node-image --kubernetes-version 1.1
0 store snapshot save ../snapshot
0 backup create ../backup.tar.gz --volumes
0 backup restore ../backup.tar.gz --data-dir ../restored
0 taint nodes --all a=b:NoSchedule
0 cordon -l kubernetes.io/os
0 uncordon -l kubernetes.io/os
1 drain -l kubernetes.io/os => example
0 down
0 store check
0 reset --yes
"""
"""Each line has the exit code (``?`` if it depends on the machine), the arguments, and optionally expected output."""
STEPS = re.findall(r"^(\S) (.+?)(?: => (.+))?$", SCRIPT, re.MULTILINE)
ENDLESS_COMMANDS = ("controller", "attach", "port-forward")
SUBPROCESS_COMMANDS = ("up", "exec", "cp", "fork", "test", "bench", "simulate", *ENDLESS_COMMANDS)
"""Commands that configure logging or leave cleanup to their exit. The others run in this process, which is faster."""


def contains_marker(content):
    content = gzip.decompress(content) if content.startswith(b"\x1f\x8b") else content
    return any(form in content for form in MARKER_FORMS)


def iter_exposed_files(folder):
    """The files that a user other than the owner can reach from ``folder`` and open."""
    for path in folder.iterdir():
        if path.is_dir() and path.stat().st_mode & 0o011:
            yield from iter_exposed_files(path)
        elif path.is_file() and path.stat().st_mode & 0o066:
            yield path


def find_leaking_files(folder):
    contents = {path: path.read_bytes() for path in iter_exposed_files(folder)}
    return {
        str(path.relative_to(folder))
        for path, content in contents.items()
        if contains_marker(content) or re.search(b"PRIVATE KEY|client-key-data", content) or ".log" in path.suffixes
    }


def run_command(arguments, expected_output, capfd):
    """The exit code and the output. An endless command is interrupted when it has printed ``expected_output``."""
    if arguments[0] not in SUBPROCESS_COMMANDS:
        return main(arguments), "".join(capfd.readouterr())
    streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    with subprocess.Popen(["podium", *arguments], text=True, **streams) as process:
        output = ""
        for line in process.stdout:
            output += line
            if arguments[0] in ENDLESS_COMMANDS and expected_output in line:
                process.send_signal(signal.SIGTERM)
                return 0, output + process.stdout.read()
    return process.returncode, output


def connect_as_admin():
    return ApiConnection(load_access(None, None, os.environ, Path.home()))


def fetch_first_revision():
    connection = connect_as_admin()
    try:
        return str(connection.get(RULES["/podium/v1/history"].path)["versions"][0]["revision"])
    finally:
        connection.close()


def list_requested_deprecated_apis():
    connection = connect_as_admin()
    try:
        with connection.open_stream("/metrics", None, accept="*/*") as response:
            return re.findall(r"^apiserver_requested_deprecated_apis\{.*", response.read().decode(), re.MULTILINE)
    finally:
        connection.close()


def iter_routes_with_marker():
    revision = fetch_first_revision()
    for route in ROUTES:
        rule = RULES[route.pattern]
        default_path = route.pattern.replace("{namespace}", "default").replace("{path...}", "")
        path = rule.path.replace("REVISION", revision) or re.sub(r"\{\w+\}", "example", default_path)
        connection = connect_as_admin()
        try:
            if rule.method == "GET":
                with connection.open_stream(path, None, accept="*/*") as response:
                    body = response.read()
            else:
                body = str(connection.request(rule.method, path)).encode()
        except ApiError as error:
            body = str(error.status).encode()
        finally:
            connection.close()
        if contains_marker(body):
            yield route.pattern


@pytest.fixture
def machine(tmp_path, monkeypatch, open_umask):
    """Directories that exist and are open to all users, and a private working directory with the inputs."""
    variables = {"HOME": "home", "XDG_CACHE_HOME": "cache", "TMPDIR": "tmp", "PODIUM_DATA_DIR": "data"}
    for name in ("restored", *variables.values()):
        (tmp_path / name).mkdir(0o755)
    for variable, name in variables.items():
        monkeypatch.setenv(variable, str(tmp_path / name))
    for variable in ("DOCKER_HOST", "CONTAINER_RUNTIME_ENDPOINT"):
        monkeypatch.setenv(variable, f"unix://{tmp_path}/no-engine")
    monkeypatch.setenv("KUBECONFIG", f"{tmp_path}/home/config:{tmp_path}/data/kubeconfig")
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=os.pathsep)
    monkeypatch.setenv("KUBE_EDITOR", "sed -i s/Opaque/changed/")
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")  # Under this umask, all users could write to __pycache__.
    monkeypatch.delenv("PYTEST_ADDOPTS", raising=False)
    monkeypatch.setattr("tempfile.tempdir", None)
    for name, text in INPUTS.items():
        (tmp_path / "inputs" / name).parent.mkdir(0o700, exist_ok=True)
        (tmp_path / "inputs" / name).write_text(text)
    monkeypatch.chdir(tmp_path / "inputs")
    yield tmp_path
    main(["down"])


def test_the_script_uses_every_command():
    assert {command.split()[0] for _, command, _ in STEPS} == index_commands().keys()


@pytest.mark.slow
def test_a_secret_reaches_no_output_and_no_file_that_others_can_read(machine, capfd):
    leaks = set()
    for expected_code, command, expected_output in STEPS:
        if command == "down":
            assert list_requested_deprecated_apis() == []
            leaks |= set(iter_routes_with_marker()) ^ READING_ROUTES
        if command in ("down", "reset --yes"):
            leaks |= find_leaking_files(machine)
        arguments = [fetch_first_revision() if word == "REVISION" else word for word in shlex.split(command)]
        code, output = run_command(arguments, expected_output, capfd)
        assert expected_code in ("?", str(code)), (command, output)
        assert expected_output in output, command
        assert not re.search("^warning: .*deprecated", output, re.MULTILINE), command
        if "--show-secrets" in arguments or command == "get secret/vault -o yaml":
            assert contains_marker(output.encode()), command
        elif contains_marker(output.encode()):
            leaks.add(command)
    report = subprocess.run([sys.executable, "-m", "pytest", "test_failing.py"], capture_output=True).stdout
    assert b"data.password" in report
    reports = {"pytest": report, "exported logs": (machine / "logs.tar.gz").read_bytes()}
    assert leaks | {name for name, content in reports.items() if contains_marker(content)} == set()
    assert any(contains_marker(path.read_bytes()) for path in machine.glob("audit-*.gz"))
