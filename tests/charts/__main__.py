"""Renders charts with helm, runs their workloads with a stand-in for the programs, and says what these miss."""

from __future__ import annotations

import argparse
import subprocess
import sys
from pathlib import Path

import yaml

from tests.charts.stand_in import Container, Spec, replace
from tests.conformance.__main__ import cluster

WORKLOADS = ("Deployment", "StatefulSet", "DaemonSet", "Job")
READY = {"Job": "--for=condition=complete", "Deployment": "--for=condition=Available"}


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.charts", description=__doc__)
    parser.add_argument("charts", type=Path, nargs="+", help="directories of charts, with their dependencies")
    parser.add_argument("--helm", default="helm")
    parser.add_argument("--kubectl", type=Path, default=Path("/usr/local/bin/kubectl"))
    parser.add_argument("--image", default="busybox:1.37", help="an image with the programs of busybox")
    parser.add_argument("--kubeconfig", type=Path, help="use this cluster instead of a new one")
    parser.add_argument("--timeout", type=int, default=180, help="seconds in which a workload must be ready")
    return parser.parse_args()


class Run:
    """The charts on one cluster, each in a namespace of its own."""

    def __init__(self, options: argparse.Namespace, kubeconfig: Path) -> None:
        self._options = options
        self._kubectl = [str(options.kubectl), f"--kubeconfig={kubeconfig}"]

    def _call(self, *words: str, stdin: str | None = None) -> subprocess.CompletedProcess[str]:
        return subprocess.run([*self._kubectl, *words], input=stdin, capture_output=True, text=True)

    def chart(self, chart: Path) -> tuple[int, list[str]]:
        """The number of containers that were compared, and what was wrong."""
        name = chart.name
        command = [self._options.helm, "template", name, str(chart), f"--namespace={name}", "--kube-version=1.37.0"]
        rendered = subprocess.run(command, capture_output=True, text=True)
        if rendered.returncode:
            return 0, [f"not rendered: {rendered.stderr.strip()}"]
        objects = [one for one in yaml.safe_load_all(rendered.stdout) if one]
        told = {self._title(one): _stand_in(one, self._options.image) for one in objects if one["kind"] in WORKLOADS}
        self._call("create", "namespace", name)
        try:
            applied = self._call(f"--namespace={name}", "apply", "-f", "-", stdin=yaml.safe_dump_all(objects))
            problems = [applied.stderr.strip()] if applied.returncode else []
            for title, containers in told.items():
                problems += self._workload(name, title, containers)
            return sum(len(containers) for containers in told.values()), problems
        finally:
            self._call("delete", "namespace", name, "--timeout=120s")

    def _title(self, workload: Spec) -> str:
        return f"{workload['kind']}/{workload['metadata']['name']}"

    def _workload(self, namespace: str, title: str, containers: list[Container]) -> list[str]:
        kind, within = title.partition("/")[0], f"--timeout={self._options.timeout}s"
        wait = ("wait", READY[kind], title, within) if kind in READY else ("rollout", "status", title, within)
        waited = self._call(f"--namespace={namespace}", *wait)
        if waited.returncode:
            return [f"{title}: {waited.stderr.strip()}", self._call(f"--namespace={namespace}", "events").stdout]
        found = []
        for one in containers:
            log = self._call(f"--namespace={namespace}", "logs", title, f"--container={one.name}").stdout
            missing = sorted(one.expected.difference(log.splitlines()))
            if missing:
                found.append(f"{title} {one.name}: expected {missing}, found {log!r}")
        return found


def _stand_in(workload: Spec, image: str) -> list[Container]:
    spec = workload["spec"]
    claims = tuple(one["metadata"]["name"] for one in spec.get("volumeClaimTemplates") or ())
    template = spec["template"]
    template["spec"], told = replace(template["spec"], image, claims)
    return told


def _report(run: Run, charts: list[Path]) -> int:
    failed = 0
    for chart in charts:
        count, problems = run.chart(chart)
        failed += bool(problems)
        print(f"{chart.name:<20} {count:>3} containers  {'failed' if problems else 'as specified'}", flush=True)
        for problem in problems:
            print("   ", problem, flush=True)
    return int(failed > 0)


def main() -> int:
    options = arguments()
    if options.kubeconfig is not None:
        return _report(Run(options, options.kubeconfig.absolute()), options.charts)
    with cluster(options.kubectl.parent, "docker") as kubeconfig:
        return _report(Run(options, kubeconfig), options.charts)


if __name__ == "__main__":
    sys.exit(main())
