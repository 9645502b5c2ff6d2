"""An argument that is not UTF-8 works as a path, and is refused with one line where it would go to the server."""

import os
import shlex

import pytest

from orchestrator.cli.main import main
from orchestrator.cli.verb import get
from tests.cli.comparison.outcomes import run_in_process

BYTE = os.fsdecode(b"\xe9")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("line", "position"),
    [
        ("create configmap new --from-literal=k=hunter@", 4),
        ("create secret generic new --from-literal k=hunter@", 6),
        ("create secret docker-registry new --docker-username=u --docker-password=p --docker-email=@", 7),
        ("create deployment new --image=@ --dry-run=client -o yaml", 4),
        ("create deployment new --image=@ --dry-run=client -o json", 4),
        ("-n @ get pods", 2),
        ("get pods -l app=@", 4),
        ("annotate configmap a k=@", 4),
        ("why pod/@", 2),
    ],
)
def test_an_argument_for_the_server_is_refused_without_being_shown(object_site, line, position):
    with object_site.around_command():
        code, output, errors = run_in_process(object_site, shlex.split(line.replace("@", BYTE)))
    assert (code, output, object_site.take_changes()) == (2, "", {})
    assert errors.endswith(f": argument {position} is not valid UTF-8\n")
    assert "hunter" not in errors


@pytest.mark.slow
def test_a_value_from_the_environment_is_refused(object_site, tmp_path, monkeypatch):
    (tmp_path / "env").write_text("NAME\n")
    monkeypatch.setenv("NAME", BYTE)
    code, _, errors = run_in_process(object_site, ["create", "configmap", "new", f"--from-env-file={tmp_path}/env"])
    assert (code, errors) == (2, "podium create: a file name or an environment variable is not valid UTF-8\n")


def test_a_path_is_printed_with_its_bytes(tmp_path, capsysbinary):
    assert main(["down", f"--data-dir={tmp_path}/caf{BYTE}"]) == 0
    assert b"/caf\xe9" in capsysbinary.readouterr().out


def test_another_error_of_an_encoding_is_not_blamed_on_the_arguments(monkeypatch):
    monkeypatch.setattr(get, "run", lambda options: "é".encode("ascii"))
    with pytest.raises(UnicodeEncodeError):
        main(["get", "pods"])
