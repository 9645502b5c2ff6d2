"""The verbs of ``run_podium`` that reach into containers."""

import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.images import IMAGE
from tests.e2e.space import NamespaceClient

pytestmark = [pytest.mark.e2e, pytest.mark.nightly_except("process")]
PODIUM = (sys.executable, "-m", "orchestrator.cli.main")


def run_podium(space: NamespaceClient, *arguments: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
    verb, *rest = arguments
    return subprocess.run(
        [*PODIUM, verb, "-n", space.namespace, *rest],
        input=stdin,
        capture_output=True,
        text=True,
        timeout=90,
        env=space.daemon.environment(),
        check=False,
    )


def get_shell_image(space: NamespaceClient) -> str:
    return "podium/sh" if space.runtime == "process" else IMAGE


def test_a_program_in_the_foreground_ends_the_command_with_its_code(space: NamespaceClient) -> None:
    arguments = ("--image", get_shell_image(space), "--image-pull-policy", "IfNotPresent", "--command", "--")
    result = run_podium(
        space, "run", "one", "-i", "--rm", *arguments, "sh", "-c", "read word; echo got $word; exit 3", stdin="this\n"
    )
    assert (result.returncode, result.stdout) == (3, "got this\n"), result.stderr
    result = run_podium(space, "run", "two", "--attach", *arguments, "sh", "-c", "echo one; sleep 1; echo two")
    assert (result.returncode, result.stdout) == (0, "one\ntwo\n"), result.stderr
    remaining: dict[str, Any] = space.json("get", "pods")
    assert [pod["metadata"]["name"] for pod in remaining["items"] if "deletionTimestamp" not in pod["metadata"]] == [
        "two"
    ]


def test_attach_exchanges_text_with_a_running_program(space: NamespaceClient) -> None:
    command = ["sh", "-c", "read word; echo got $word"]
    container = {"name": "main", "image": get_shell_image(space), "command": command, "stdin": True, "stdinOnce": True}
    spec = {"restartPolicy": "Never", "containers": [container]}
    space.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "reader"}, "spec": spec})
    space.ready("reader")
    result = run_podium(space, "attach", "-i", "reader", stdin="this\n")
    assert (result.returncode, result.stdout) == (0, "got this\n"), result.stderr


def test_files_are_copied_there_and_back(space: NamespaceClient, tmp_path: Path) -> None:
    container = {
        "name": "main",
        "image": get_shell_image(space),
        "imagePullPolicy": "IfNotPresent",
        "command": ["sleep", "99"],
    }
    spec = {"terminationGracePeriodSeconds": 0, "containers": [container]}
    space.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "files"}, "spec": spec})
    space.ready("files")
    (tmp_path / "site").mkdir()
    (tmp_path / "site" / "page").write_bytes(bytes(range(256)) * 4096)
    assert run_podium(space, "cp", str(tmp_path / "site"), "files:copy").returncode == 0
    assert run_podium(space, "cp", "files:copy", str(tmp_path / "back")).returncode == 0
    assert (tmp_path / "back" / "page").read_bytes() == (tmp_path / "site" / "page").read_bytes()
    missing = run_podium(space, "cp", "files:nope", str(tmp_path / "x"))
    assert missing.returncode == 1
    assert missing.stderr.startswith("cannot read nope: ")
