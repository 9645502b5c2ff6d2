"""Verbs against a server that refuses a request, or that has objects which the usual rows lack."""

import re
import shlex
import tarfile
from contextlib import suppress
from pathlib import Path

import pytest

from orchestrator.cli.remote.connection import ApiConnection, ApiError
from orchestrator.cli.verb import why
from orchestrator.cli.verb.containers.daemon_log import LOG_FILES
from orchestrator.cluster.degradation import Degradation
from podium import Cluster, StatusError
from tests.cli.comparison.objects import build, build_config_map, build_pod, build_workload, dump
from tests.cli.comparison.outcomes import run_in_process
from tests.cli.verb.cases import check_row, parametrize_rows

pytestmark = pytest.mark.slow


@parametrize_rows(r"""
POST /advance 404: 1 advance 1s => !planted
POST /advance 409: 1 advance 1s => planted
GET /pods$ 403: 0 describe node/node-1 => ^warning: only the object's own fields
GET /pods$ 500: 1 describe node/node-1 => !own fields
GET /leases/ 404: 0 describe node/node-1 => !warning
GET /leases/ 403: 0 describe node/node-1 => the lease is left out
GET /configmaps$ 403: 0 delete cm a => changed: configmaps/default/a
GET /configmaps$ 400: 1 delete cm a => planted => changed: configmaps/default/a
POST /eviction 404: 0 drain node-1 --force --dry-run=server
POST /eviction 500: 1 drain node-1 --force --dry-run=server => planted
PATCH /configmaps/a 409: 1 apply -f a.yaml => planted => !--force-conflicts
GET /metrics.k8s.io/.*/nodes 503: 1 top nodes => needs a metrics server
GET /metrics.k8s.io/.*/nodes 403: 1 top nodes => planted
GET /deployments/web$ 403: 0 scale deploy/web --replicas 2 => changed: deployments/default/web
GET /apis/apps/v1/namespaces/default/deployments/stuck 403: 0 why deploy/stuck => may not
GET /openapi/v3$ 403: 1 explain pod => planted
GET /history 404: 1 history cm/a => !planted
GET /history 500: 1 history cm/a => planted
GET /problems 404: 0 why => deployment/stuck
GET /problems 409: 1 why => planted
GET /why 404: 0 why svc/web => shows no problem
GET /why 409: 1 why svc/web => planted
GET /chain 403: 0 why pod/p --history => shows no problem
GET /chain 409: 1 why pod/p --history => planted
GET /deployments/stuck 409: 1 why deploy/stuck => planted
GET /events 500: 0 why deploy/stuck => nodeSelector
GET /status 404: 0 node add --name extra => ^warning => changed: nodes//extra-1
GET /version 403: 1 logs --export out.tar.gz => nothing to export
""")
def test_a_refused_request_is_reported_or_worked_around(object_site, monkeypatch, row):
    """A row starts with the method, a pattern for the path, and the code of the refusal."""
    refusal, _, row = row.partition(": ")
    refused_method, pattern, code = refusal.split()
    reason = {"404": "NotFound", "409": "Conflict"}.get(code, "")

    def refuse(method, path):
        if method == refused_method and re.search(pattern, path):
            raise ApiError({"kind": "Status", "code": int(code), "reason": reason, "message": "planted"})

    request, open_stream = ApiConnection.request, ApiConnection.open_stream
    monkeypatch.setattr(
        ApiConnection, "request", lambda self, *words, **options: refuse(*words[:2]) or request(self, *words, **options)
    )
    monkeypatch.setattr(
        ApiConnection,
        "open_stream",
        lambda self, *words, **options: refuse("GET", words[0]) or open_stream(self, *words, **options),
    )
    check_row(object_site, row)


def with_metadata(obj, **fields):
    return {**obj, "metadata": {**obj["metadata"], **fields}}


EXPRESSION = {"matchExpressions": [{"key": "app", "operator": "In", "values": ["new"]}]}
OWNER = {"apiVersion": "example.com/v1", "kind": "Other", "name": "other", "uid": "1", "controller": True}
FOREIGN = with_metadata(build_workload("web", kind="ReplicaSet", replicas=0), name="foreign")
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
MANIFESTS = {
    "generated": [with_metadata(build_config_map("", ""), generateName="new-")],
    "managed": [with_metadata(build_config_map("a", "", "2"), managedFields=[{"manager": "x"}])],
    "large": [{**build_config_map("a", ""), "data": {f"key{number}": "1" for number in range(30)}}],
    "expression": [build_workload("new", selector=EXPRESSION, replicas=0)],
    "extra": [{**build_config_map("a", ""), "data": {"k": "1", "extra": "1"}}],
    "invalid": [{**build_config_map("a", ""), "data": {"a b": "1"}}],
    "foreign": [
        with_metadata(FOREIGN, annotations={"deployment.kubernetes.io/revision": "9"}, ownerReferences=[OWNER])
    ],
    "stranded": [build_pod("new", "absent")],
    "unscheduled": [build("ResourceQuota", "new", spec={"hard": {"pods": "0"}}), build_workload("new")],
    "shop": [build_workload("web", namespace="shop")],
    "pods": [build_pod("p", "node-1"), build_pod("q", "node-2")],
    "unready": [build("Service", "new", spec={"selector": {"app": "p"}, "ports": [{"port": 9, "targetPort": "none"}]})],
}


@parametrize_rows(r"""
1 apply -f @generated => use `podium create -f`
2 replace => -f FILE
2 create service externalname new => needs --external-name
0 create token default --duration 2h -o yaml => expirationSeconds: 7200
0 describe pod/p => ^QoS Class: +BestEffort
0 fault clock-skew node-1 0 -n shop => node-1 => -n has no effect
2 apply => expected -f FILE or -k DIR
0 apply -f @extra --field-manager kubectl --force-conflicts && apply -f a.yaml -o 'jsonpath={.data}' => \A\{"k":"2"\}
    => changed: configmaps/default/a
1 apply -f @extra --field-manager kubectl --force-conflicts && apply -f @invalid => a b => changed: configmaps/default/a
0 annotate cm a LAST_APPLIED={} && apply -f a.yaml -o yaml => "k": ?"2" => changed: configmaps/default/a
0 annotate cm a LAST_APPLIED={} && apply -f a.yaml --field-manager other --force-conflicts -o yaml => !"k":
    => changed: configmaps/default/a
0 apply -f @foreign && rollout history deploy/web => ^2 => !^9
0 apply -f @foreign && describe deploy/web => !foreign
0 expose deploy/web -n default --dry-run -o yaml => namespace: default
0 scale deploy/web --replicas 2 --dry-run=server -o yaml => ^kind: Deployment
2 cordon => give names or -l SELECTOR
2 logs p --all-containers main => does not take --all-containers
0 apply -f @managed => changed: configmaps/default/a
1 diff -f @large => key29: none => !more
1 apply -f @expression && expose deploy/new => cannot have the matchExpressions => changed: deployments/default/new
0 expose -f @shop --dry-run -o yaml => namespace: shop
1 exec -f @pods -R -- true => expected one object in the manifest, found 2
0 apply -f @unready && why svc/new => none => Next: => changed: services/default/new
2 create cm new --from-literal 'a hidden=1' => !hidden
1 create cm new --from-env-file @pods => with a key of
0 create role new --verb get, --resource pods --dry-run -o 'jsonpath={..verbs}' => ^\["get"\]$
1 taint node-1 no a:NoSchedule --dry-run => "no" not found
1 wait pod/missing '--for=jsonpath={.a}' --timeout 0
1 fault fail-pod -n shop => expected EFFECT
0 wait pod/p '--for=jsonpath=.metadata.labels.app=p' --timeout 0
1 wait pod/p '--for=jsonpath=.metadata.labels.app={p}' --timeout 0
0 get nodes -A => \ANAME +STATUS
0 events => Pod/p +Container started
1 create cm '' => ^resource name may not be empty
2 why '' => !found no object named
0 apply -f @stranded && delete pod new --force --timeout 1s
0 apply -f @stranded && delete pod new --now --wait=false && get pod new -o yaml => deletionGracePeriodSeconds: 1$
    => changed: pods/default/new
0 apply -f @unscheduled && why deploy/new --short => quota
    => changed: deployments/default/new resourcequotas/default/new
1 get cm missing gone -o json => "items": \[\]
0 events --for pod/missing -w --request-timeout 1s => \ALAST SEEN
2 logs p -l app=p => not both
0 logs -l app=none => ^No resources found$
""")
def test_an_unusual_object_or_argument_has_its_outcome(object_site, tmp_path, row):
    for name, objects in MANIFESTS.items():
        (tmp_path / name).write_text(dump(*objects))
    try:
        check_row(object_site, row.replace("@", f"{tmp_path}/").replace("LAST_APPLIED", LAST_APPLIED))
    finally:
        with suppress(StatusError):  # The site does not track an object that has an owner.
            object_site.cluster.delete("replicasets", "foreign")


@parametrize_rows(r"""
0 get cm a -w --request-timeout 1s => \ANAME .*\na .*\na .*\n\Z => changed: configmaps/default/a
0 get cm a --watch-only --request-timeout 1s -o 'jsonpath={.data.k}' => \A2\n\Z => changed: configmaps/default/a
0 events --for cm/a -w --request-timeout 1s => Noticed.*\n(.*Warned.*\n)\Z => changed: configmaps/default/a
0 events --for cm/a -w --request-timeout 1s --types warning => Warned => !Noticed => changed: configmaps/default/a
""")
def test_a_watch_prints_what_happens_after_its_list(object_site, monkeypatch, row):
    cluster, watch_events = object_site.cluster, ApiConnection.watch_events

    def change_and_watch(connection, *arguments, **options):
        monkeypatch.undo()
        cluster.patch("cm/a", {"data": {"k": "2"}})
        subject = {"kind": "ConfigMap", "name": "a", "namespace": "default"}
        for kind, reason in (("Normal", "Noticed"), ("Warning", "Warned")):
            cluster.apply(build("Event", "note", involvedObject=subject, type=kind, reason=reason))
            cluster.delete("events", "note")
        return watch_events(connection, *arguments, **options)

    monkeypatch.setattr(ApiConnection, "watch_events", change_and_watch)
    check_row(object_site, row)


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("exec -i p -- cat", "typed\n"),
        ("run typed --image podium/sh --restart Never --rm -i --command -- head -n1", "typed\n"),
    ],
)
def test_standard_input_reaches_the_program(program_site, tmp_path, monkeypatch, line, expected):
    (tmp_path / "input").write_text("typed\n")
    with (tmp_path / "input").open() as file, program_site.around_command():
        monkeypatch.setattr("sys.stdin", file)
        assert run_in_process(program_site, shlex.split(line)) == (0, expected, "")


def test_an_export_of_one_namespace_lacks_the_other_namespaces(object_site, tmp_path):
    result = run_in_process(object_site, ["logs", "--export", str(tmp_path / "out.tar.gz"), "-n", "shop", "--as=ann"])
    with tarfile.open(tmp_path / "out.tar.gz") as archive:
        errors = next(archive.extractfile(entry).read() for entry in archive if entry.name.endswith("errors.txt"))
    assert result[0] == 0
    assert b'in the namespace "shop"' in errors
    assert b"namespaces other than" not in errors


DEGRADATION = Degradation._make(["planted"] * len(Degradation._fields))


@parametrize_rows(r"""
0 why pod/p => planted
0 why pod/p --short => !planted
0 why pod/p --short --json => "degradations"
""")
def test_why_mentions_degradations_unless_its_answer_is_short(object_site, monkeypatch, row):
    monkeypatch.setattr(why, "fetch_degradations", lambda connection: [DEGRADATION])
    check_row(object_site, row)


def replace_responses(monkeypatch, pattern, edit):
    """Pass the responses for the paths that match through ``edit``."""
    request = ApiConnection.request

    def request_and_edit(connection, method, path, *arguments, **options):
        code, body = request(connection, method, path, *arguments, **options)
        return code, edit(body) if re.search(pattern, path) else body

    monkeypatch.setattr(ApiConnection, "request", request_and_edit)


HEALTHY = {"sentence": "", "facts": "facts"}
ADDRESS = {"url": "http://web", "command": "forward"}
RULES = {"incomplete": True, "resourceRules": [], "nonResourceRules": []}


@pytest.mark.parametrize(
    ("pattern", "response", "row"),
    [
        ("/why", {**HEALTHY, "address": ADDRESS}, "0 why svc/web => ^address: http://web, while this runs: forward$"),
        ("/why", {**HEALTHY, "address": ADDRESS}, "0 why svc/web --short => !address"),
        ("/why", {**HEALTHY, "address": {"url": "http://web"}}, "0 why svc/web => ^address: http://web$"),
        ("/why", HEALTHY, r"0 why svc/web => \Afacts\n\Z"),
        ("/why", {"sentence": "refused", "next": "", "path": []}, r"0 why svc/web => \Arefused\W*\Z"),
        ("/openapi/v3$", {"paths": {}}, "1 explain pod => describes no fields of Pod"),
        ("rulesreviews", {"status": RULES}, "0 auth can-i --list => may be incomplete"),
        ("v1/status", {"tree": {"children": []}}, "1 node add => podium node add:"),
        ("v1/status", {}, "0 node add --name extra => changed: nodes//extra-1"),
    ],
)
def test_a_rare_response_has_its_outcome(object_site, monkeypatch, pattern, response, row):
    replace_responses(monkeypatch, pattern, lambda body: response)
    check_row(object_site, row)


def test_an_export_includes_the_log_of_the_given_data_directory(object_site, tmp_path):
    with Cluster.start(data_dir=tmp_path / "data"):
        (tmp_path / "data" / LOG_FILES[0]).write_text("line\n")
    line = f"logs --export {tmp_path}/out.tar.gz --data-dir {tmp_path}/data --kubeconfig {object_site.kubeconfig}"
    assert run_in_process(object_site, line.split())[0] == 0
    with tarfile.open(tmp_path / "out.tar.gz") as archive:
        assert {Path(name).name for name in archive.getnames()} >= {LOG_FILES[0], "pods.yaml", "events.txt"}
