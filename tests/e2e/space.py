"""A namespace of a daemon under test, and the few things that tests do in it."""

import contextlib
import json
import os
import signal
import subprocess
import urllib.request
from pathlib import Path
from typing import Any

import yaml

from tests.e2e.daemon import CommandFailed, Daemon

SECONDS = 60.0


class NamespaceClient:
    """Runs kubectl in one namespace, and reads the state of its objects."""

    def __init__(self, daemon: Daemon, namespace: str) -> None:
        self.daemon = daemon
        self.runtime = daemon.runtime
        self.namespace = namespace
        daemon.kubectl("create", "namespace", namespace)
        self.wait("the default account", lambda: self("get", "serviceaccount", "default"))

    def __call__(self, *arguments: str, stdin: str | None = None, timeout: float = 90) -> str:
        return self.daemon.kubectl("-n", self.namespace, *arguments, stdin=stdin, timeout=timeout)

    def remove(self) -> None:
        self.daemon.kubectl("delete", "namespace", self.namespace, "--wait=false")

    def json(self, *arguments: str) -> Any:
        return json.loads(self(*arguments, "-o", "json"))

    def apply(self, *manifests: dict[str, Any]) -> str:
        return self("apply", "-f", "-", stdin=yaml.safe_dump_all(manifests))

    def wait(self, description: str, check: Any, seconds: float = SECONDS) -> Any:
        return self.daemon.wait(description, check, seconds)

    def ready(self, pod: str) -> None:
        self("wait", "--for=condition=Ready", f"pod/{pod}", "--timeout=60s")

    def rolled_out(self, name: str, kind: str = "deployment") -> None:
        self("rollout", "status", f"{kind}/{name}", "--timeout=90s")

    def pods(self, app: str) -> list[Any]:
        pods: list[Any] = self.json("get", "pods", "-l", f"app={app}")["items"]
        return pods

    def restarts(self, pod: str) -> int:
        count: int = self.json("get", "pod", pod)["status"]["containerStatuses"][0]["restartCount"]
        return count

    def exec(self, pod: str, script: str, *, container: str = "") -> str:
        chosen = ["-c", container] if container else []
        return self("exec", pod, *chosen, "--", "sh", "-c", script)

    def endpoints(self, service: str) -> set[str]:
        """The pods that are ready behind a Service."""
        slices = self.json("get", "endpointslices", "-l", f"kubernetes.io/service-name={service}")["items"]
        endpoints = [endpoint for endpoint_slice in slices for endpoint in endpoint_slice.get("endpoints") or []]
        return {endpoint["targetRef"]["name"] for endpoint in endpoints if endpoint["conditions"].get("ready")}

    def events(self, reason: str) -> list[str]:
        """The messages of the events with this reason."""
        events = self.json("get", "events", f"--field-selector=reason={reason}")["items"]
        return [event["message"] for event in events]

    def told(self, reason: str, part: str = "") -> None:
        """Wait for an event of ``reason`` whose message holds ``part``: events are written shortly after what they
        report."""
        self.wait(f"an event {reason}", lambda: any(part in message for message in self.events(reason)), 10)

    def kill_container(self, pod: str) -> None:
        """End the first container's program past Podium: through the engine, or by a signal to the process, which
        has written its number to ``pid``."""
        identifier = self.json("get", "pod", pod)["status"]["containerStatuses"][0]["containerID"]
        if self.runtime == "docker":
            subprocess.run(["docker", "kill", identifier.removeprefix("docker://")], check=True, capture_output=True)
        elif self.runtime == "cri":
            os.kill(_find_first_pid(identifier.removeprefix("containerd://")), signal.SIGKILL)
        else:
            try:
                self.exec(pod, "kill -KILL $(cat pid)")  # The number is that of the pod's PID namespace.
            except CommandFailed as failure:
                if failure.code != 128 + signal.SIGKILL:  # The end of the container can also end this shell.
                    raise

    def node_port(self, service: str) -> int:
        number: int = self.json("get", "service", service)["spec"]["ports"][0]["nodePort"]
        return number


def _find_first_pid(container_id: str) -> int:
    """The process of this machine with which a container began."""
    processes = []
    for folder in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if container_id in (folder / "cgroup").read_text():
                processes.append((int((folder / "stat").read_text().rsplit(")", 1)[1].split()[19]), int(folder.name)))
    return min(processes)[1]


def fetch(url: str, seconds: float = 5) -> str:
    """The body of one GET on a connection of its own."""
    with urllib.request.urlopen(url, timeout=seconds) as response:
        content: bytes = response.read()
    return content.decode()
