import argparse
from pathlib import Path
from typing import Any

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.main import parse_arguments
from orchestrator.cli.verb.creation import create


def generate_object(*arguments: str) -> dict[str, Any]:
    parser = argparse.ArgumentParser()
    create.arguments(parser)
    options = parse_arguments(parser, list(arguments))
    return create.GENERATORS[create._KIND_BY_ALIAS.get(options.what, options.what)][1](options)


def test_a_deployment_selects_its_pods_by_its_name() -> None:
    obj = generate_object(
        "deploy", "web", "--image", "reg.io/team/my_web:1", "-r", "3", "--port", "80", "--", "sleep", "1"
    )
    assert obj["spec"]["replicas"] == 3
    assert obj["spec"]["selector"]["matchLabels"] == obj["spec"]["template"]["metadata"]["labels"] == {"app": "web"}
    assert obj["spec"]["template"]["spec"]["containers"] == [
        {"name": "my-web", "image": "reg.io/team/my_web:1", "command": ["sleep", "1"], "ports": [{"containerPort": 80}]}
    ]


def test_a_config_map_takes_literals_files_and_environment_files(tmp_path: Path) -> None:
    (tmp_path / "text").write_text("hello")
    (tmp_path / "binary").write_bytes(b"\xff\x00")
    (tmp_path / "env").write_text("# comment\nA=1\n\nB=x=y\n")
    sources = [f"--from-file={tmp_path / 'text'}", f"--from-file=b={tmp_path / 'binary'}"]
    obj = generate_object("cm", "c", "--from-literal=k=v=w", *sources, f"--from-env-file={tmp_path / 'env'}")
    assert obj["data"] == {"k": "v=w", "text": "hello", "A": "1", "B": "x=y"}
    assert obj["binaryData"] == {"b": "/wA="}


def test_a_key_given_twice_is_refused() -> None:
    with pytest.raises(CommandError, match="'k' is given twice"):
        generate_object("cm", "c", "--from-literal=k=v", "--from-literal=k=w")


def test_a_secret_is_encoded() -> None:
    obj = generate_object("secret", "generic", "s", "--from-literal=k=v")
    assert (obj["type"], obj["data"]) == ("Opaque", {"k": "dg=="})


def test_a_service_needs_a_port_unless_it_is_headless() -> None:
    assert generate_object("svc", "clusterip", "s", "--tcp=80:web")["spec"]["ports"][0]["targetPort"] == "web"
    assert generate_object("svc", "clusterip", "s", "--clusterip=None")["spec"]["clusterIP"] == "None"
    with pytest.raises(CommandError, match="needs --tcp"):
        generate_object("svc", "nodeport", "s")


def test_a_role_has_a_rule_for_each_group() -> None:
    obj = generate_object("role", "r", "--verb=get,list", "--resource=pods,deployments.apps/scale")
    assert obj["rules"] == [
        {"apiGroups": [""], "resources": ["pods"], "verbs": ["get", "list"]},
        {"apiGroups": ["apps"], "resources": ["deployments/scale"], "verbs": ["get", "list"]},
    ]


def test_a_binding_names_accounts_with_their_namespace() -> None:
    obj = generate_object("rolebinding", "b", "--clusterrole=view", "--serviceaccount=shop:web", "--user=jo")
    assert obj["roleRef"]["kind"] == "ClusterRole"
    assert {"kind": "ServiceAccount", "name": "web", "namespace": "shop"} in obj["subjects"]


def test_a_cron_job_holds_a_job() -> None:
    obj = generate_object("cronjob", "c", "--image=b", "--schedule=* * * * *", "--", "date")
    pod = obj["spec"]["jobTemplate"]["spec"]["template"]["spec"]
    assert (pod["restartPolicy"], pod["containers"][0]["command"]) == ("OnFailure", ["date"])


def test_an_ingress_rule_names_host_path_and_backend() -> None:
    rule = generate_object("ingress", "i", "--rule=a.io/api*=web:80")["spec"]["rules"][0]
    path = rule["http"]["paths"][0]
    assert (rule["host"], path["path"], path["pathType"]) == ("a.io", "/api", "Prefix")
    assert path["backend"]["service"] == {"name": "web", "port": {"number": 80}}


def test_an_environment_file_is_read_as_people_save_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FROM_HERE", "yes")
    lines = ("\ufeffA=1", "", "  # comment", "  B= two words ", 'C="q"', "EMPTY=", "FROM_HERE", "")
    (tmp_path / "env").write_bytes("\r\n".join(lines).encode())
    data = generate_object("cm", "c", f"--from-env-file={tmp_path / 'env'}")["data"]
    assert data == {"A": "1", "B": " two words ", "C": '"q"', "EMPTY": "", "FROM_HERE": "yes"}
    (tmp_path / "env").write_bytes("A=ü".encode("latin-1"))
    with pytest.raises(CommandError, match="env: line 1 is not encoded in UTF-8; save the file as UTF-8"):
        generate_object("cm", "c", f"--from-env-file={tmp_path / 'env'}")


def test_an_ingress_may_have_tls_and_a_default_backend() -> None:
    obj = generate_object("ing", "i", "--rule=a.io/=web:80,tls=cert", "--rule=b.io/=web:80,tls", "--annotation=k=v")
    assert obj["spec"]["tls"] == [{"hosts": ["a.io"], "secretName": "cert"}, {"hosts": ["b.io"]}]
    assert obj["spec"]["rules"][0]["http"]["paths"][0]["backend"]["service"]["port"] == {"number": 80}
    assert obj["metadata"]["annotations"] == {"k": "v"}
    spec = generate_object("ing", "i", "--default-backend=web:http")["spec"]
    assert spec == {"defaultBackend": {"service": {"name": "web", "port": {"name": "http"}}}}
    for arguments, message in (
        (["--rule=/=web:80,x"], "expected tls or tls=SECRET"),
        ([], "give --rule or --default-backend"),
    ):
        with pytest.raises(CommandError, match=message):
            generate_object("ing", "i", *arguments)


def test_a_cluster_role_may_be_about_paths_or_other_roles() -> None:
    rules = generate_object("clusterrole", "c", "--verb=get", "--non-resource-url=/metrics,/healthz")["rules"]
    assert rules == [{"nonResourceURLs": ["/metrics", "/healthz"], "verbs": ["get"]}]
    obj = generate_object("clusterrole", "c", "--aggregation-rule=a=b")
    assert obj["aggregationRule"] == {"clusterRoleSelectors": [{"matchLabels": {"a": "b"}}]}
    for kind in ("role", "clusterrole"):
        with pytest.raises(CommandError, match="give --verb and --resource"):
            generate_object(kind, "r", "--verb=get")


@pytest.mark.parametrize("literal", ["password:hunter2", "password: hunter2==", "=hunter2", "hunter2"])
def test_a_mistyped_literal_is_refused_without_its_text(literal: str) -> None:
    with pytest.raises(CommandError, match="number 2 must be KEY=VALUE") as refused:
        generate_object("secret", "generic", "db", "--from-literal=user=ann", "--from-literal", literal)
    assert "hunter2" not in str(refused.value)


@pytest.mark.parametrize(
    "line",
    [
        "generic db --from-literal password= hunter2",
        "generic db --from-literal password = hunter2",
        "generic db --from-literal=user=ann password=hunter2",
        "generic db --from-literals=password=hunter2",
        "docker-registry db --docker-username ann --docker-password two hunter2",
    ],
)
def test_a_surplus_argument_of_a_secret_is_refused_without_its_text(line: str, capsys) -> None:
    with pytest.raises(SystemExit, match="2"):
        generate_object("secret", *line.split())
    message = capsys.readouterr().err
    assert "unrecognized arguments" in message
    assert "hunter2" not in message
