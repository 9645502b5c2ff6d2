"""Runs the reporting pod. As a program, prints a new recording from the cluster that kubectl uses."""

import json
import re
import subprocess
from pathlib import Path

from tests.e2e.images import USERS
from tests.e2e.workloads import pod

RECORDING = Path(__file__).with_name("recording.txt")
COMMON_DIFFERENCES = ("process Seccomp: 2",)
ENGINE_DIFFERENCES = (*COMMON_DIFFERENCES, "path /etc/mtab:", "read-only mount /etc/resolv.conf: rw")
PODMAN_DIFFERENCES = (
    *ENGINE_DIFFERENCES,
    "(path|mount) /run/.containerenv:",
    "read-only mount (/run|/tmp|/var/tmp): ro",
    "read-only path (/run|/var|/var/tmp):",
    "path /run: drwxr-xr-t",
    "(root|read-only) process Groups:$",
    "(user|restricted) (file /etc/passwd|file /etc/group|user name):",
    "restricted process Cap(Amb|Eff|Inh|Prm): 0+400$",
    "user process CapBnd: 0+800405fb",
)
KNOWN_DIFFERENCES = {
    # Before version 2, containerd leaves these two sysctls alone, also with a kubelet.
    "cri": (*COMMON_DIFFERENCES, "port_start: 1024", "ping_group_range: 1 0", "(user|restricted) listen on a port"),
    "docker": (*ENGINE_DIFFERENCES, "path /.dockerenv:"),
    "podman": PODMAN_DIFFERENCES,
    "rootless": (*PODMAN_DIFFERENCES, "users of the machine: no", "create a device: no", "ping_group_range: 0 65536"),
}
"""Patterns of reported lines, by engine. ``docs/reference/setups.md`` explains each difference."""
SECURITY_CONTEXTS = {
    "root": {},
    "user": {"runAsUser": 1234},
    "read-only": {"readOnlyRootFilesystem": True, "capabilities": {"add": ["SYS_NICE"], "drop": ["NET_RAW"]}},
    "restricted": {
        "runAsUser": 1000,
        "allowPrivilegeEscalation": False,
        "capabilities": {"add": ["NET_BIND_SERVICE"], "drop": ["ALL"]},
        "seccompProfile": {"type": "RuntimeDefault"},
    },
}


def build_pod():
    script = Path(__file__).with_name("report.sh").read_text()
    containers = [
        {
            "name": name,
            "image": USERS,
            "command": ["sh", "-c", script.replace("$", "$$")],
            "env": [{"name": "PORT", "value": str(port)}],
            "securityContext": security,
            "volumeMounts": [
                {"name": "volume", "mountPath": "/volume"},
                {"name": "volume", "mountPath": "/run/nested"},
            ],
        }
        for port, (name, security) in enumerate(SECURITY_CONTEXTS.items(), 80)
    ]
    return pod(
        "environment",
        containers[-1],
        initContainers=containers[:-1],  # A kubelet rewrites /etc/hosts for each container, so they run one by one.
        volumes=[{"name": "volume", "emptyDir": {}}],
        restartPolicy="Never",
        automountServiceAccountToken=False,
        enableServiceLinks=False,
        dnsPolicy="None",
        dnsConfig={"nameservers": ["127.0.0.9"], "searches": ["test"], "options": [{"name": "ndots", "value": "2"}]},
    )


def collect_report(kubectl):
    """The lines of all containers, each after the name of its container."""
    kubectl("apply", "-f", "-", stdin=json.dumps(build_pod()))
    kubectl("wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/environment", "--timeout=85s")
    logs = {name: kubectl("logs", "environment", "-c", name) for name in SECURITY_CONTEXTS}
    return [" ".join((name, *line.split())) for name, log in logs.items() for line in sorted(log.splitlines())]


def find_differences(report, known):
    """The recorded and the reported value by name, except where a pattern in ``known`` matches the reported line."""
    recorded, reported = (
        dict(line.split(":", 1) for line in lines if not line.startswith("#"))
        for lines in (RECORDING.read_text().splitlines(), report)
    )
    return {
        name: (recorded.get(name), reported.get(name))
        for name in sorted(recorded | reported)
        if recorded.get(name) != reported.get(name)
        and not any(re.search(pattern, f"{name}:{reported.get(name, ' absent')}") for pattern in known)
    }


def run_kubectl(*arguments, stdin=None):
    return subprocess.check_output(["kubectl", *arguments], input=stdin, text=True)


if __name__ == "__main__":
    node = json.loads(run_kubectl("get", "nodes", "-o", "json"))["items"][0]["status"]["nodeInfo"]
    print(f"# kubelet {node['kubeletVersion']} on {node['containerRuntimeVersion']}")
    print(*collect_report(run_kubectl), sep="\n")
