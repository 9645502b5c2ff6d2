"""Every benchmark of ``bench/`` runs at a tiny size, in a copy of that folder, where it writes its results."""

import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.e2e.binaries import skip_unavailable

ROOT = Path(__file__).parents[2]
BENCHMARKS = {
    # The arguments, a pattern of the output, and the required programs.
    "actors": ("--only podium --runs 1 --rounds 1 --cases ask", r"podium.*\d", ""),
    "actors.remote": ("--runs 1", r"remote_ask_64 +\d", ""),
    "actors.transfers": ("--only podium-sqlite --rounds 1 --transfers 2", r"podium-sqlite \| \d", ""),
    "api": ("--seconds 1 --rounds 1 --cells get patch", r"patch.*\d", "wrk"),
    "containers": ("--pods 2 --rounds 1", r"\d", "docker"),
    "embedded_pod": ("--rounds 1", r"ratio \d", "docker"),
    "embedding": ("--rounds 1", r"\| *\d", ""),
    "endpoints": ("--services 3 --changes 3", r"median_ms \d", "nft"),
    "etcd.grpc_clients": ("--nodes 2 --pods 10 --rounds 1", r"deleted pod.* \d\.\d\d", "etcd"),
    "etcd": ("--nodes 2 --pods 10 --rounds 1", r"3 on etcd +\d", "etcd"),
    "features": ("--scale 0.001 --rounds 1 --seconds 0.01", r"(?s)`get pods` \| \d.*Cluster: get \|", ""),
    "fork": ("--deployments 1", r"10 pods \| \d", ""),
    "growth": ("deployments", r"deployments +\d", ""),
    "history": ("--size 300 --stores SQLite", r"pydantic \| start with a migration \| \d", ""),
    "kubelet": ("--pods 2 --samples 1 --rounds 1", r"Job complete, s +\d", "containerd nft"),
    "idle": ("--minutes 1 --nodes 1 --runtime simulated", r"minute 1: .*\{1: \d", ""),
    "memory_bounds": ("lists-http2", r"\+\d+ MiB", ""),
    "placement": ("--scale 0.01 --workloads jobs", r"Jobs \| \d", ""),
    "process_network": ("--connections 5", r"PostgreSQL: 0 of 5 failed", "nft pasta nginx redis-server node go cc"),
    "restore_claim": ("--megabytes 1 --rounds 1", r"\d s  podium backup restore", "nft podman"),
    "reconcile": ("100x1000 --pods 10", r"pods", ""),
    "router": ("--seconds 1 --rounds 1", r"podium / nginx.*\d", "wrk nginx"),
    "rules": ("--services 10", r"services 10", ""),
    "scheduler": ("--cell SchedulingBasic/5000Nodes_10000Pods --scale 0.005", r"SchedulingBasic\S* +\d", ""),
    "soak": ("--writes 1", r"peaks_by_quarter", ""),
    "stalls": ("'YAML: aliases'", r"longest stall took \d", ""),
    "start": ("--rounds 1 --idle-seconds 1", r"idle_resident_mb +\d", ""),
    "store.beside": ("--members 1 --seconds 1 --rounds 1", r"etcd", "wrk etcd"),
    "store.growth": ("--keys 1000 --restart-objects 100", r"1,000 objects listed", ""),
    "store.watching": ("--watchers 10 --rate 200 --seconds 1", r"0 missed, 0 wrong", ""),
    "store": ("run", r"list", ""),
}
WITH_LIMITS = ("growth", "soak", "stalls")
"""These benchmarks exit with status 1 above a limit, which holds only at full size on a quiet machine."""


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("benchmarks")
    shutil.copytree(ROOT / "bench", folder / "bench")
    return folder


def run_python(folder, *arguments):
    environment = {**os.environ, "PYTHONPATH": str(ROOT), "HOME": str(folder), "KUBECONFIG": str(folder / "kubeconfig")}
    result = subprocess.run([sys.executable, *arguments], cwd=folder, env=environment, capture_output=True, text=True)
    print(result.stdout, result.stderr)
    return result


def test_no_benchmark_is_left_out():
    programs = {path.parent.name for path in ROOT.glob("bench/*/__main__.py")}
    programs |= {path.stem for path in ROOT.glob("bench/*.py") if "__main__" in path.read_text()}
    # `counts` is a step of CI, and tests/e2e/test_bench.py runs `kubernetes`. `without_root` needs a Git history.
    # `record` only runs the others.
    assert programs - set(BENCHMARKS) == {"counts", "kubernetes", "page", "record", "without_root"}


@pytest.mark.nightly
@pytest.mark.parametrize("name", BENCHMARKS)
def test_a_benchmark_reports_its_figures(name, folder):
    arguments, pattern, programs = BENCHMARKS[name]
    if missing := [program for program in programs.split() if not shutil.which(program)]:
        skip_unavailable(f"not installed: {', '.join(missing)}")
    if "nft" in programs and os.geteuid() != 0:
        skip_unavailable("needs root")
    result = run_python(folder, "-m", f"bench.{name}", *shlex.split(arguments))
    assert result.returncode in ((0, 1) if name in WITH_LIMITS else (0,))
    assert "Traceback" not in result.stderr
    assert re.search(pattern, result.stdout)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("actors --only podium,pykkka", "found pykkka"),
        ("actors --cases ask,tel", "found tel"),
        ("embedding --rounds 0", "at least 1"),
        ("features why nothing-of-the-kind", "no title matches 'nothing-of-the-kind'"),
        ("scheduler --scale 0", "above 0"),
        ("soak --writes -5", "at least 1"),
        ("stalls YAML nothing-of-the-kind", "no title contains 'nothing-of-the-kind'"),
        ("start --rounds 0", "at least 1"),
        ("store.beside --members", "at least one argument"),
        ("store.watching --watchers 10", "one --rate for each"),
    ],
)
def test_a_benchmark_refuses_arguments_that_it_cannot_measure(command, message, folder):
    result = run_python(folder, "-m", *f"bench.{command}".split())
    assert (result.returncode, result.stdout) == (2, "")
    assert message in result.stderr


@pytest.mark.slow
def test_the_benchmark_of_actors_fails_if_podium_cannot_be_measured(tmp_path):
    shutil.copytree(ROOT / "bench", tmp_path / "bench")
    (tmp_path / "bench/actors/peers/with_podium.py").write_text("raise ImportError('planted')")
    result = run_python(tmp_path, "-m", "bench.actors", *BENCHMARKS["actors"][0].split())
    assert result.returncode == 1
    assert "podium: ImportError: planted" in result.stdout


@pytest.mark.nightly
def test_the_benchmark_of_the_web_page_reports_its_figures(folder):
    if not (shutil.which("chromium") or shutil.which("google-chrome")):
        skip_unavailable("Chromium is not installed")
    podium = ["-m", "orchestrator.cli.main"]
    try:
        options = ["--detach", "--runtime=simulated", "--listen=127.0.0.1:0"]
        manifest = ROOT / "examples/web.yaml"
        run_python(folder, *podium, "up", "--data-dir=page", *options).check_returncode()
        run_python(folder, *podium, "apply", "--kubeconfig=page/kubeconfig", "-f", manifest).check_returncode()
        result = run_python(folder, "-m", "bench.page", "--kubeconfig=page/kubeconfig")
    finally:
        run_python(folder, *podium, "down", "--data-dir=page")
    assert result.returncode == 0
    assert "a new object is shown after" in result.stdout
