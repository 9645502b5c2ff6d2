"""Renders charts with helm, runs their workloads with a stand-in for the programs, and says what these miss."""

import argparse
import subprocess
import sys
import tempfile
from pathlib import Path

import yaml

from tests.charts.stand_in import Container, Spec, replace_programs
from tests.e2e.daemon import Daemon

WORKLOADS = ("Deployment", "StatefulSet", "DaemonSet", "Job")
READY = {"Job": "--for=condition=complete", "Deployment": "--for=condition=Available"}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.charts", description=__doc__)
    parser.add_argument("charts", type=Path, nargs="+", help="directories of charts, with their dependencies")
    parser.add_argument("--helm", default="helm")
    parser.add_argument("--kubectl", type=Path, default=Path("/usr/local/bin/kubectl"))
    parser.add_argument("--image", default="busybox:1.37", help="an image with the programs of busybox")
    parser.add_argument("--kubeconfig", type=Path, help="use this cluster instead of a new one")
    parser.add_argument("--timeout", type=int, default=180, help="seconds in which a workload must be ready")
    return parser.parse_args()


class ChartRunner:
    """The charts on one cluster, each in a namespace of its own."""

    def __init__(self, options: argparse.Namespace, kubeconfig: Path) -> None:
        self._options = options
        self._kubectl = [str(options.kubectl), f"--kubeconfig={kubeconfig}"]

    def _run_kubectl(self, *arguments: str, stdin: str | None = None) -> subprocess.CompletedProcess[str]:
        return subprocess.run([*self._kubectl, *arguments], input=stdin, capture_output=True, text=True)

    def chart(self, chart: Path) -> tuple[int, list[str]]:
        """Render and run a chart. Returns the number of containers that were compared, and the errors."""
        name = chart.name
        command = [self._options.helm, "template", name, str(chart), f"--namespace={name}", "--kube-version=1.37.0"]
        rendered = subprocess.run(command, capture_output=True, text=True)
        if rendered.returncode:
            return 0, [f"not rendered: {rendered.stderr.strip()}"]
        objects = [manifest for manifest in yaml.safe_load_all(rendered.stdout) if manifest]
        containers_by_workload = {
            self._format_workload_name(manifest): _install_stand_in(manifest, self._options.image)
            for manifest in objects
            if manifest["kind"] in WORKLOADS
        }
        self._run_kubectl("create", "namespace", name)
        try:
            applied = self._run_kubectl(f"--namespace={name}", "apply", "-f", "-", stdin=yaml.safe_dump_all(objects))
            errors = [applied.stderr.strip()] if applied.returncode else []
            for title, containers in containers_by_workload.items():
                errors += self._check_workload(name, title, containers)
            return sum(len(containers) for containers in containers_by_workload.values()), errors
        finally:
            self._run_kubectl("delete", "namespace", name, "--timeout=120s")

    def _format_workload_name(self, workload: Spec) -> str:
        return f"{workload['kind']}/{workload['metadata']['name']}"

    def _check_workload(self, namespace: str, title: str, containers: list[Container]) -> list[str]:
        kind, timeout_flag = title.partition("/")[0], f"--timeout={self._options.timeout}s"
        wait = (
            ("wait", READY[kind], title, timeout_flag) if kind in READY else ("rollout", "status", title, timeout_flag)
        )
        waited = self._run_kubectl(f"--namespace={namespace}", *wait)
        if waited.returncode:
            return [f"{title}: {waited.stderr.strip()}", self._run_kubectl(f"--namespace={namespace}", "events").stdout]
        errors = []
        for container in containers:
            log = self._run_kubectl(f"--namespace={namespace}", "logs", title, f"--container={container.name}").stdout
            missing = sorted(container.expected.difference(log.splitlines()))
            if missing:
                errors.append(f"{title} {container.name}: expected {missing}, found {log!r}")
        return errors


def _install_stand_in(workload: Spec, image: str) -> list[Container]:
    spec = workload["spec"]
    claims = tuple(claim_template["metadata"]["name"] for claim_template in spec.get("volumeClaimTemplates") or ())
    template = spec["template"]
    template["spec"], containers = replace_programs(template["spec"], image, claims)
    return containers


def _run_charts(runner: ChartRunner, charts: list[Path]) -> int:
    failed = 0
    for chart in charts:
        count, errors = runner.chart(chart)
        failed += bool(errors)
        print(f"{chart.name:<20} {count:>3} containers  {'failed' if errors else 'as specified'}", flush=True)
        for error in errors:
            print("   ", error, flush=True)
    return int(failed > 0)


def main() -> int:
    options = parse_arguments()
    if options.kubeconfig is not None:
        return _run_charts(ChartRunner(options, options.kubeconfig.absolute()), options.charts)
    with tempfile.TemporaryDirectory(prefix="podium-charts-") as folder:
        daemon = Daemon(Path(folder, "podium"), "docker", options.kubectl, nodes=2)
        try:
            daemon.up()
            return _run_charts(ChartRunner(options, daemon.kubeconfig), options.charts)
        finally:
            daemon.down()


if __name__ == "__main__":
    sys.exit(main())
