"""Starts two nodes, runs the conformance suite or the tests of feature gates, and prints the results by area."""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from tests.conformance.report import format_outcomes, has_only_known_failures, parse_outcomes
from tests.e2e.containerd import run_containerd
from tests.e2e.daemon import Daemon
from tests.e2e.ordinary import OrdinaryDaemon, ordinary_user
from tests.e2e.podman_machine import USE_OVERLAY, PodmanDaemon, start_podman_machine
from tests.engines.root import CACHE, build_root_command, ensure_root, find_missing_requirement
from tests.engines.servers import UPLINK_SETUP, set_up_network, start_engine

PROGRAMS = ("ginkgo", "e2e.test", "kubectl")
IMAGES = "images.tar"
ROOT_SUITE = Path("/tmp/suite")
"""Where the root file system of Debian unstable has the programs, the images and the output."""
NODES = 2
"""Some tests move pods between nodes."""
AREAS = "api-machinery,apps,architecture,auth,cli,instrumentation,network,node,scheduling,storage"
UNAVAILABLE_GATE_TESTS = (
    "Feature:OffByDefault",
    r"\[Driver:|CSI Mock|MutableCSINodeAllocatableCount|Volume metrics",  # need the images of CSI drivers
    r"Feature:DynamicResourceAllocation|\[DRA\] control plane",  # need the test driver of ResourceClaims on a node
    "Feature:KubeletInUserNamespace",  # needs a rootless engine
)
"""The tests with the tag ``[FeatureGate:NAME]`` that ``--gates`` leaves out."""


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.conformance", description=__doc__)
    parser.add_argument("programs", type=Path, help="the directory with e2e.test, ginkgo and kubectl, or their bin")
    parser.add_argument("--areas", default=AREAS, help="the SIGs whose tests to run (default: all)")
    parser.add_argument("--gates", action="store_true", help="run the tests of default-on feature gates instead")
    parser.add_argument("--kubernetes-version", help="the version of the new cluster, which e2e.test should have too")
    parser.add_argument("--focus", default="", help="a regular expression that the tests' names match as well")
    parser.add_argument("--skip", default="", help="a regular expression of tests to leave out")
    parser.add_argument("--processes", type=int, default=4, help="tests that run at the same time (default 4)")
    parser.add_argument("--timeout", default="6h", help="the longest duration of the run (default 6h)")
    parser.add_argument("--runtime", choices=("docker", "cri"), default="docker", help="what runs the containers")
    parser.add_argument(
        "--ordinary-user",
        action="store_true",
        help="run the daemon as a user in the group docker, on Debian unstable's engine with the containerd store",
    )
    parser.add_argument("--podman", action="store_true", help="run the daemon as a user of this machine's Podman")
    parser.add_argument("--in-root", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--kubeconfig", type=Path, help="use this cluster instead of a new one")
    parser.add_argument("--output", type=Path, default=Path("conformance"), help="where log and report are written")
    parser.add_argument("--check-programs", action="store_true", help="only check that the programs exist")
    return parser.parse_args()


@contextmanager
def start_cluster(
    programs: Path, runtime: str, version: str | None = None, *, is_in_root: bool = False
) -> Iterator[Path]:
    """The kubeconfig of a new cluster with ``NODES`` nodes. In the root file system, it is an ordinary user's."""
    with tempfile.TemporaryDirectory(prefix="podium-conformance-") as folder, ExitStack() as stack:
        if runtime == "cri":
            containerd_dir = Path(folder, "containerd")
            containerd_dir.mkdir()
            os.environ["CONTAINER_RUNTIME_ENDPOINT"] = f"unix://{stack.enter_context(run_containerd(containerd_dir))}"
        if is_in_root:
            set_up_network()
            start_engine("docker-containerd-store")
            user = stack.enter_context(ordinary_user(docker=True))
            daemon = OrdinaryDaemon(user, "podium", runtime, programs / "kubectl")
            daemon.nodes = NODES
        else:
            daemon = Daemon(Path(folder, "podium"), runtime, programs / "kubectl", nodes=NODES)
        try:
            daemon.up(*(["--kubernetes-version", version] if version else []))
            if is_in_root:
                load_images(daemon, programs / IMAGES)
            elif runtime == "cri":
                load_images(daemon, *list_available_images(programs))
            else:
                save_images(programs, Path(folder, IMAGES))
                load_images(daemon, Path(folder, IMAGES))
            yield daemon.kubeconfig
        finally:
            daemon.down()


@contextmanager
def start_podman_cluster(programs: Path, version: str | None) -> Iterator[PodmanDaemon]:
    """A new cluster on rootless Podman, in namespaces of its own, with images from the machine's Docker."""
    with start_podman_machine() as machine:
        subprocess.run([*machine.enter, "sh", "-ec", UPLINK_SETUP], check=True)
        save_images(programs, machine.user.home / IMAGES)
        machine.run(USE_OVERLAY)
        daemon = PodmanDaemon(machine, programs / "kubectl", NODES)
        daemon.up(*(["--kubernetes-version", version] if version else []))
        load_images(daemon, machine.user.home / IMAGES)
        yield daemon


def save_images(programs: Path, archive: Path) -> None:
    subprocess.run(["docker", "save", "--output", archive, *list_available_images(programs)], check=True)
    archive.chmod(0o644)


def load_images(daemon: Daemon, *images: str | Path) -> None:
    """Some tests use the pull policy ``Always``. Without a registry, they need images that the cluster has loaded."""
    daemon.podium("image", "load", "--kubeconfig", str(daemon.kubeconfig), *map(str, images), timeout=1800)


def run_in_root(programs: Path, options: argparse.Namespace) -> int:
    """Repeat this command in the root file system of Debian unstable, with copies of the programs and images."""
    ensure_root()
    with tempfile.TemporaryDirectory(dir=CACHE) as scratch:
        copies = Path(scratch, "tmp", "suite")
        (copies / "output").mkdir(parents=True)
        for name in PROGRAMS:
            shutil.copy(programs / name, copies)
        save_images(programs, copies / IMAGES)
        command = ["env", "-u", "DOCKER_HOST", sys.executable, "-m", "tests.conformance", *sys.argv[1:], "--in-root"]
        print(f"during the run, {ROOT_SUITE} is {copies}", flush=True)
        try:
            return subprocess.run(build_root_command(command, Path(scratch), own_network=True)).returncode
        finally:
            shutil.copytree(copies / "output", options.output, dirs_exist_ok=True)


def list_available_images(programs: Path) -> list[str]:
    """The images of the suite that the Docker engine has."""
    suite_images = subprocess.run(
        [programs / "e2e.test", "--list-images"], stdout=subprocess.PIPE, text=True, check=True
    )
    command = ["docker", "images", "--format", "{{.Repository}}:{{.Tag}}"]
    engine_images = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True)
    return sorted({*suite_images.stdout.split()} & {*engine_images.stdout.split()})


def build_suite_command(options: argparse.Namespace, programs: Path, kubeconfig: Path) -> list[str]:
    areas = "|".join(options.areas.split(","))
    tag = r"\[FeatureGate:" if options.gates else r"\[Conformance\]"
    skipped = [*filter(None, [options.skip]), *(UNAVAILABLE_GATE_TESTS if options.gates else ())]
    return [
        str(programs / "ginkgo"),
        f"-procs={options.processes}",
        f"--timeout={options.timeout}",
        "--no-color",
        "--json-report=report.json",
        f"--output-dir={options.output.absolute()}",
        # The tag can stand before or after the text that the focus matches.
        rf"--focus=\[sig-({areas})\].*(({options.focus}).*{tag}|{tag}.*({options.focus}))",
        *(f"--skip={pattern}" for pattern in skipped),
        str(programs / "e2e.test"),
        "--",
        f"--kubeconfig={kubeconfig}",
        f"--kubectl-path={programs / 'kubectl'}",
        f"--num-nodes={NODES}",
        "--provider=skeleton",
        "--disable-log-dump",
    ]


def main() -> int:
    options = parse_arguments()
    if options.in_root:
        options.programs, options.output = ROOT_SUITE, ROOT_SUITE / "output"
    programs = (options.programs / "bin" if (options.programs / "bin").is_dir() else options.programs).absolute()
    missing = [name for name in PROGRAMS if shutil.which(programs / name) is None]
    if missing:
        print(f"expected {', '.join(missing)} in {programs}: see tests/conformance/README.md", file=sys.stderr)
        return 2
    needs_root_system = options.ordinary_user and not options.in_root
    if needs_root_system and (reason := find_missing_requirement()):
        print(reason, file=sys.stderr)
        return 2
    if options.check_programs:
        return 0
    if needs_root_system:
        return run_in_root(programs, options)
    options.output.mkdir(parents=True, exist_ok=True)
    log, report = options.output / "log.txt", options.output / "report.json"
    report.unlink(missing_ok=True)
    print(f"the log is {log}", flush=True)
    with log.open("w") as file:
        if options.kubeconfig is not None:
            process = subprocess.run(
                build_suite_command(options, programs, options.kubeconfig.absolute()), stdout=file, stderr=file
            )
        elif options.podman:
            with start_podman_cluster(programs, options.kubernetes_version) as daemon:
                command = [*daemon.machine.enter, *build_suite_command(options, programs, daemon.kubeconfig)]
                process = subprocess.run(command, stdout=file, stderr=file)
                shutil.copy(daemon.data_dir / "daemon.log", options.output)
        else:
            cluster = start_cluster(programs, options.runtime, options.kubernetes_version, is_in_root=options.in_root)
            with cluster as kubeconfig:
                process = subprocess.run(build_suite_command(options, programs, kubeconfig), stdout=file, stderr=file)
                shutil.copy(kubeconfig.with_name("daemon.log"), options.output)
    if not report.exists():
        print(f"the suite did not run: {log} says why", file=sys.stderr)
        return 2
    results = parse_outcomes(report.read_bytes())
    if not results:
        print("expected tests of these areas and this focus, found none", file=sys.stderr)
        return 2
    print(format_outcomes(results))
    if process.returncode and has_only_known_failures(report.read_bytes()):
        print("\nThe failed tests expect text from the original images, which the rebuilt images lack.")
        return 0
    return process.returncode


if __name__ == "__main__":
    sys.exit(main())
