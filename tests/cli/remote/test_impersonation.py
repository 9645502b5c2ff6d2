import argparse
import json
import re
import tarfile

import pytest

from orchestrator.cli.main import main
from orchestrator.cli.remote.impersonation import apply_impersonation
from orchestrator.client.kubeconfig import ClusterAccess
from tests.cli.podium_cli import PodiumCli

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


@pytest.fixture(scope="module")
def daemon(tmp_path_factory):
    """A cluster with the pod ``web``, which the group ``readers`` may get."""
    cli = PodiumCli(tmp_path_factory.mktemp("podium"))
    data_dir = f"--data-dir={cli.folder / 'data'}"
    cli.says("up", "--detach", data_dir, "--runtime", "simulated", "--listen", "127.0.0.1:0")
    try:
        cli.says(
            "create", "role", "reader", "--verb=get", "--resource=pods,deployments.apps/scale", "--resource-name=web"
        )
        cli.says("create", "rolebinding", "reader", "--role=reader", "--group=readers")
        cli.says("run", "web", "--image=web:1")
        cli.says("wait", "pod/web", "--for=condition=Ready")
        yield cli
    finally:
        cli.run("down", data_dir)


@pytest.fixture
def run(daemon, monkeypatch, capfd):
    for name in ("KUBECONFIG", "XDG_CACHE_HOME"):
        monkeypatch.setenv(name, daemon.environment[name])
    monkeypatch.chdir(daemon.folder)
    return lambda line: (main(line.split()), "".join(capfd.readouterr()))


@pytest.mark.parametrize(
    "line",
    [
        "get secrets",
        "get secrets --watch",
        "create namespace shop",
        "logs web",
        "exec web -- true",
        "attach web",
        "port-forward other 0:80",
        "why service/kubernetes",
        "history service/kubernetes",
        "token list",
        "status --data-dir data",
        "profile --data-dir data",
    ],
)
def test_a_command_has_only_the_permissions_of_the_impersonated_user(run, line):
    assert re.search('User "Łucja" cannot|you may not read', run(f"--as Łucja --as-group readers {line}")[1])


def test_the_web_page_opens_as_the_impersonated_user(run, monkeypatch):
    monkeypatch.setenv("BROWSER", "true")
    monkeypatch.setattr("webbrowser.open", lambda link: True)
    assert " as ann\n" in run("ui --as ann")[1]


@pytest.mark.parametrize(("user", "query"), [("", ""), ("--as ann", "?ns=default")])
def test_the_web_page_starts_in_the_namespace_of_a_restricted_user(run, user, query):
    assert f"/ui/{query}#login=" in run(f"ui --print {user}")[1]


@pytest.mark.parametrize(
    ("arguments", "namespace"), [("", ""), ("-n a", "a"), ("--as ann", "default"), ("--as ann -A", "")]
)
def test_the_live_view_starts_in_the_namespace_of_a_restricted_user(run, monkeypatch, arguments, namespace):
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    monkeypatch.setattr("orchestrator.cli.live.app.run_live_view", lambda session: print(session.namespace))
    assert run(f"top {arguments}") == (0, f"{namespace}\n")


@pytest.mark.parametrize("user", ["", "--as ann"])
def test_the_timeline_says_whether_permissions_restrict_it(run, user):
    assert json.loads(run(f"get --raw /podium/v1/timeline {user}")[1]).get("restricted", False) is bool(user)


def test_an_object_is_described_without_its_forbidden_related_objects(run):
    run("create role services --verb=get --resource=services")
    run("create rolebinding services --role=services --user=bot")
    code, text = run("describe service/kubernetes --as bot")
    assert code == 0
    assert re.match(r"Name: +kubernetes", text)
    assert "own fields are shown: endpointslices" in text


def test_an_export_as_another_user_omits_the_daemons_log(run):
    assert run("logs --export logs.tgz --as ann")[0] == 0
    with tarfile.open("logs.tgz") as archive:
        assert not [name for name in archive.getnames() if "/daemon/" in name or "/pods" in name]


@pytest.mark.parametrize(
    "line",
    [
        "logs --daemon --data-dir data --as ann",
        "version --data-dir data --as ann",
        "fork --snapshot saved.db --as ann -- true",
        "version --as-uid 1",
        "get pods --as-group readers",
        "auth can-i --list get pods",
        "auth can-i --list -A",
        "auth whoami --no-headers",
    ],
)
def test_an_option_that_cannot_apply_is_refused(run, line):
    assert run(line)[0] == 2


@pytest.mark.parametrize("name", ["", " ", "ann\nImpersonate-Group: a"])
def test_an_empty_or_multiline_name_is_refused(run, name):
    with pytest.raises(SystemExit, match="2"):
        main(["get", "pods", "--as", name])


def test_an_option_replaces_only_its_own_field_of_the_kubeconfig():
    access = ClusterAccess("", impersonation=(("Impersonate-User", "ann"), ("Impersonate-Group", "old")))
    headers = apply_impersonation(access, argparse.Namespace(as_group=["a", "b"], as_uid="7")).impersonation
    assert [value for _, value in sorted(headers)] == ["a", "b", "7", "ann"]


def test_the_list_of_permissions_has_names_and_paths(run):
    rows = [line.split() for line in run("auth can-i --list --no-headers --as ann --as-group readers")[1].splitlines()]
    assert rows[-2:] == [["pods", "[]", "[web]", "[get]"], ["deployments.apps/scale", "[]", "[web]", "[get]"]]
    assert ["[/healthz]", "[]", "[get]"] in rows


@pytest.mark.parametrize(
    ("typed", "stored", "warns"),
    [
        ("deployments", "apps:deployments", False),
        ("deploy/scale", "apps:deployments/scale", False),
        ("pod", ":pods", False),
        ("events.events.k8s.io", "events.k8s.io:events", False),
        ("*.apps", "apps:*", False),
        ("users", ":users", False),
        ("widgets.example.com", "example.com:widgets", True),
    ],
)
def test_a_created_role_names_the_group_and_the_plural_of_its_resource(run, typed, stored, warns):
    output = "jsonpath={.rules[0].apiGroups[0]}:{.rules[0].resources[0]};"
    code, text = run(f"create role new --verb=get --resource={typed} --dry-run=server -o {output}")
    assert (code, text.partition(";")[0], "may match nothing" in text) == (0, stored, warns)
