"""A machine made of namespaces, whose ordinary user runs process pods with or without pasta."""

import shutil
import subprocess
from collections.abc import Sequence
from contextlib import contextmanager
from typing import Any

from tests.e2e.binaries import skip_unavailable
from tests.e2e.ordinary import ROOT, ordinary_user
from tests.e2e.podman_machine import BOOT, PodmanMachine

UP = "podium up --detach --runtime process 2>&1"


class ProcessMachine(PodmanMachine):
    def deny_pasta(self):
        """The machine has its own /dev/net."""
        subprocess.run([*self.enter, "chmod", "600", "/dev/net/tun"], check=True)

    def permit_pasta(self):
        subprocess.run([*self.enter, "chmod", "666", "/dev/net/tun"], check=True)

    def start_in_background(self, command):
        self.run(f"exec >/dev/null 2>&1; {command} &")

    def start_pod(self, name, *scripts, ports=(), **spec):
        self.apply(build_pod(name, *scripts, ports=ports, **spec))
        self.run(f"podium wait pod/{name} --for condition=Ready --timeout 2m")

    def get(self, resource, path):
        return self.run(f"podium get {resource} -o 'jsonpath={{{path}}}'").strip()


def build_pod(name: str, *scripts: str, ports: Sequence[int] = (), **spec: Any) -> dict[str, Any]:
    """A pod with a container for each script. Its label ``app`` is its name without a number."""
    containers: list[dict[str, Any]] = [
        {"name": f"c{index}", "image": "podium/sh", "command": ["sh", "-c", script]}
        for index, script in enumerate(scripts)
    ]
    containers[0]["ports"] = [{"containerPort": port} for port in ports]
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "labels": {"app": name.rstrip("0123456789")}},
        "spec": {"containers": containers, "terminationGracePeriodSeconds": 0, **spec},
    }


def build_service(app: str, port: int, target: int, **spec: Any) -> dict[str, Any]:
    spec = {"selector": {"app": app}, "ports": [{"port": port, "targetPort": target}], **spec}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": app}, "spec": spec}


@contextmanager
def start_process_machine():
    if shutil.which("pasta") is None:
        skip_unavailable("no pasta (Debian: passt)")
    with ordinary_user(docker=False) as user:
        unshare = ["unshare", "--net", "--mount", "--pid", "--mount-proc", "--kill-child"]
        command = [*unshare, "sh", "-ec", f"{BOOT}\necho started; cat; exit", "machine", user.home, ""]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=ROOT) as holder:
            assert holder.stdout.readline(), "the machine did not start"
            yield ProcessMachine(user, holder.pid, "")
