"""Runs the conformance suite of Gateway API, built from its Go modules, against a new cluster with Docker.

Its backends echo the requests that they receive. They are built here too, since no registry is needed then.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from orchestrator.network.gateway_api.status import FEATURES
from tests.e2e.binaries import CACHE, require_binary
from tests.e2e.daemon import Daemon
from tests.operators.building import GoModule

VERSION = "v1.6.0"
MODULE = "sigs.k8s.io/gateway-api"
ECHO = "registry.k8s.io/gateway-api/echo-basic"
DNS = "registry.k8s.io/coredns/coredns"
"""Only tests of UDP query this server; its pod has to be ready for all."""


def build_suite(folder: Path) -> None:
    """Build the suite and its echo server. The suite is a module in a folder of the API's module."""
    if (folder / "conformance.test").exists():
        return
    tree = folder / "source"
    shutil.copytree(GoModule(MODULE, VERSION).folder(), tree)
    subprocess.run(["chmod", "-R", "u+w", str(tree)], check=True)
    shutil.copytree(GoModule(f"{MODULE}/conformance", VERSION).folder(), tree / "conformance", dirs_exist_ok=True)
    subprocess.run(["chmod", "-R", "u+w", str(tree)], check=True)
    for file in tree.glob("go.work*"):
        file.unlink()
    environment = {**os.environ, "CGO_ENABLED": "0"}
    for command in (["build", "-o", str(folder / "echo"), "./echo-basic"], ["test", "-vet=off", "-c", "."]):
        subprocess.run(["go", *command], cwd=tree / "conformance", env=environment, check=True)
    (tree / "conformance" / "conformance.test").rename(folder / "conformance.test")


def import_images(folder: Path) -> None:
    suite = folder / "source" / "conformance"
    manifests = "".join(file.read_text() for part in ("base", "tests") for file in (suite / part).glob("*.yaml"))
    for image in sorted(set(re.findall(rf"image: ((?:{ECHO}|{DNS}):\S+)", manifests))):
        packed = subprocess.run(["tar", "-C", str(folder), "-c", "echo"], capture_output=True, check=True).stdout
        command = ["docker", "import", "--change", 'ENTRYPOINT ["/echo"]', "-", image]
        subprocess.run(command, input=packed, capture_output=True, check=True)


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.conformance.gateway", description=__doc__)
    parser.add_argument("--test", default="", help="the name of a single test, such as HTTPRouteWeight")
    options = parser.parse_args()
    folder = CACHE / f"gateway-api-{VERSION}"
    folder.mkdir(parents=True, exist_ok=True)
    build_suite(folder)
    import_images(folder)
    with tempfile.TemporaryDirectory(prefix="podium-gateway-") as data_dir:
        daemon = Daemon(Path(data_dir), "docker", require_binary("kubectl-1.37"))
        daemon.up()
        try:
            definitions = folder / "source" / "config" / "crd" / "standard"
            daemon.kubectl("apply", "--server-side", "-f", str(definitions))
            daemon.wait("the class", lambda: daemon.kubectl("get", "gatewayclass", "podium"))
            command = [
                str(folder / "conformance.test"),
                "-test.run=TestConformance$",
                "-test.v",
                "-gateway-class=podium",
                f"-supported-features={','.join(FEATURES)}",
                "-allow-crds-mismatch",
                f"-run-test={options.test}",
            ]
            run = subprocess.run(
                command,
                cwd=folder / "source" / "conformance",
                env={**os.environ, "KUBECONFIG": str(daemon.kubeconfig)},
                capture_output=True,
                text=True,
            )
        finally:
            daemon.down("--grace-period", "0")
    outcomes = re.findall(r"^    --- (PASS|FAIL): TestConformance/(\S+)", run.stdout, re.MULTILINE)
    failed = [name for outcome, name in outcomes if outcome == "FAIL"]
    (folder / "log.txt").write_text(run.stdout + run.stderr)
    print(f"{len(outcomes) - len(failed)} passed, {len(failed)} failed; {folder / 'log.txt'}")
    print(*failed, sep="\n")
    return run.returncode


if __name__ == "__main__":
    sys.exit(main())
