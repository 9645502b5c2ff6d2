"""All steps. ``.ci/run`` runs the suite ``ci``, and ``make test-full`` runs the suite ``full``.

``make release-check`` runs the suite ``release``, which includes ``ci`` and a few steps of ``full``.
The mark ``nightly`` moves a test to the suite ``full``. Steps start in the order of the table.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path, PurePath

from tests.simulations.catalog import SIMULATIONS, Simulation
from tools.runner.step import Step, Suite

TESTS = Path(__file__).parents[2] / "tests"
PYTEST = 'python -m pytest -q --junitxml="$JUNIT"'
EXAMPLES = (
    f"{PYTEST} -m '' -p tests.support.timeouts -p no:hypothesispytest"
    " -W ignore::ResourceWarning -W ignore::pytest.PytestUnraisableExceptionWarning"
)
NIGHTLY_OPTIONS = {"e2e-outages": " -n 4"}
"""Further options of pytest, by step. The cells of the outage table mostly wait, and each has its own namespaces."""
CI_SEEDS = {"cluster": 30, "store": 500, "powercut": 500, "corruption": 2000, "actors": 150}
"""The simulations of which CI runs fewer seeds than their default."""
COVERAGE_FLOOR = "--cov-fail-under=80.8 --cov-precision=1"
"""The percentage of statements and branches that the unit tests must reach. Raise the floor when the coverage rises."""
MUTANTS = "python -m tests.mutants --jobs 1"
COMMIT_SEED = "$((16#$(git rev-parse --short=7 HEAD)))"
"""Chooses a release's samples of the long sweeps. A repeated run on the same commit has the same seed."""
CONFORMANCE = 'python -m tests.conformance "$E2E" --ordinary-user --processes 5 --output .cache/conformance'
"""Beside other steps, ten processes delay the API's responses by seconds, and tests lose their races with the node."""
RELEASE_TESTS = (
    *("e2e-upgrade", "e2e-release-data", "e2e-hosts-service-upgrade"),  # upgrades
    "e2e-backup",
    *("e2e-high-availability", "e2e-members", "e2e-member-changes"),
    "e2e-network-policy",
    *("e2e-incarnations", "e2e-kill", "e2e-full-disk"),  # recovery
    *("e2e-etcd-store", "e2e-etcd-members", "e2e-etcd-move", "e2e-etcd-growth", "e2e-etcd-rollback"),
    *("e2e-etcd-encryption", "e2e-etcd-sequences"),
    *("e2e-confinement", "e2e-down", "e2e-docker-faults", "e2e-cri-machines"),
    *("docs-reference", "docs-types"),
)
"""The steps of nightly tests that a release must pass."""
ISOLATED_TESTS = (
    *("e2e-upgrade", "e2e-release-data", "e2e-high-availability", "e2e-failed-calls"),
    *("e2e-etcd-members", "e2e-etcd-move", "e2e-etcd-rollback", "e2e-etcd-growth"),
    *("e2e-etcd-encryption", "e2e-etcd-sequences"),
    *("docs-reference", "docs-types"),
)
"""The steps of nightly tests that change neither Docker nor the machine's network, and so can run beside others."""
READS_PROSE = re.compile(r"""\.md["']|"docs[/"]|\b(tests|tools)\.docs\b""")


@dataclass(frozen=True, slots=True)
class Part:
    """The files and folders below ``tests/`` that form one step. ``paths`` is separated by spaces."""

    name: str
    suite: Suite
    paths: str
    serial: bool = False


def split_tests(prefix: str, command: str, *parts: Part, serial: bool = False) -> list[Step]:
    """Split a pytest command into one step for each part.

    A test belongs to the part with the most specific path. A part with the path ``.`` therefore runs every test that
    no other part names, new files included.
    """
    paths_by_part = {part: [PurePath("tests", path) for path in part.paths.split()] for part in parts}
    all_paths = [path for paths in paths_by_part.values() for path in paths]
    steps = []
    for part, paths in paths_by_part.items():
        ignored = [f"--ignore={path}" for path in all_paths if any(parent in paths for parent in path.parents)]
        part_command = " ".join([command, *map(str, paths), *ignored])
        steps.append(Step(f"{prefix}-{part.name}", part.suite, part_command, serial or part.serial))
    return steps


def find_nightly_files() -> list[Path]:
    """Find the files that use the mark ``nightly``, relative to ``tests/``."""
    return sorted(path.relative_to(TESTS) for path in TESTS.rglob("*.py") if b"mark.nightly" in path.read_bytes())


def build_nightly_step(path: Path) -> Step:
    """Build the step for the nightly tests of one file. The step of ``e2e/test_full_disk.py`` is ``e2e-full-disk``."""
    name = "-".join([*path.parent.parts, path.stem.removeprefix("test_")]).replace("_", "-")
    command = f"{PYTEST} -m nightly tests/{path}{NIGHTLY_OPTIONS.get(name, '')}"
    checks_prose = bool(READS_PROSE.search((TESTS / path).read_text()))
    return Step(
        name,
        "full",
        command,
        serial=name not in ISOLATED_TESTS,
        blocks_release=name in RELEASE_TESTS,
        checks_prose=checks_prose,
    )


def build_prose_step() -> Step:
    """Build the step that repeats CI's tests of the documentation, so that a change of prose need not repeat CI."""
    paths = sorted(path for path in TESTS.rglob("test_*.py") if READS_PROSE.search(path.read_text()))
    command = " ".join([PYTEST, "-m 'not nightly'", *(str(path.relative_to(TESTS.parent)) for path in paths)])
    return Step("docs-tests", "release", command, serial=True, checks_prose=True)


def build_python_step(version: str, suite: Suite) -> Step:
    """Build the step that runs the unit tests on another Python, in a virtual environment of its own.

    CI runs only the quick tests of the code that depends most on asyncio. The step ``coverage`` runs all on 3.14.
    """
    python = f"python{version}"
    require_python = f"{python} --version || {{ echo 'no {python} on the PATH'; exit 77; }}"
    make = f"make PYTHON={python} VENV=.venv-pythons/{version}"
    sample = "--quick tests/actors tests/client tests/embedding tests/http tests/testing"
    run_tests = f"{make} test ARGS='{sample}'" if suite == "ci" else f"{make} test && {make} test-medium JUNIT="
    return Step(f"python-{version}", suite, f"{require_python}; {run_tests}")


def build_search_step(simulation: Simulation) -> Step:
    """Build the step that runs seeds which no earlier day has run."""
    jobs = 2 if simulation.name == "operations" else 1
    command = f"make simulate-{simulation.name} FIRST=today SEEDS={simulation.nightly_seeds} JOBS={jobs}"
    return Step(f"search-{simulation.name}", "full", command, serial=simulation.name in ("members", "operations"))


def build_launcher_step(framework: str) -> Step:
    """Build the step that runs a framework's example. The frameworks need different versions of the client."""
    venv, folder = f".cache/launchers/{framework}", "examples/launchers"
    install = f"python -m venv {venv} && {venv}/bin/pip install -q -e . -r {folder}/requirements-{framework}.txt"
    run_tests = f'AIRFLOW_HOME="$PWD/{venv}/home" {venv}/bin/{PYTEST} {folder}/test_{framework}.py'
    return Step(f"launchers-{framework}", "full", f"{install} && {run_tests}")


STEPS = [
    Step("conformance-programs", "release", f"{CONFORMANCE} --check-programs", is_gate=True),
    Step("check", "ci", "make check", is_gate=True),
    Step("counts", "ci", "make bench-counts", is_gate=True),
    Step("docs", "ci", "make docs", is_gate=True, checks_prose=True),
    Step("growth", "ci", "make bench-growth ARGS=--counts"),
    Step("unit", "ci", "make test"),
    Step("unit-medium", "ci", "make test-medium"),
    build_python_step("3.14", "ci"),
    Step("examples", "ci", "make test-examples"),
    Step("compatibility-public", "ci", "make test-compatibility", serial=True),
    # The longest steps of a release start first. Each has an engine and a network of its own.
    Step("conformance", "release", CONFORMANCE),
    Step("node-image", "release", "python -m tests.engines --engine docker-kind"),
    Step("compatibility-unit", "release", "make test-compatibility ARGS='--select unit'"),
    Step("compatibility-unchanged", "release", "make test-compatibility ARGS='--select unchanged'", serial=True),
    *split_tests(
        "e2e",
        f"{PYTEST} -m 'e2e and not nightly'",
        Part("tools", "ci", "e2e/test_kubectl.py e2e/test_helm.py e2e/test_charts.py"),
        Part("runtimes", "ci", "kubelet e2e/test_pod_fields.py e2e/test_node_life.py"),
        Part("browser", "ci", "e2e/test_ui.py e2e/test_ui_editor.py e2e/test_ui_map.py e2e/test_degradations.py"),
        Part("other", "ci", "."),
        serial=True,
    ),
    *split_tests(
        "slow",
        f"{PYTEST} -m 'slow and not e2e and not nightly'",
        Part("node", "ci", "cli daemon embedding kubelet network", serial=True),
        Part("cluster", "ci", "cluster"),
        Part("actors", "ci", "actors"),
        Part("store", "ci", "store powercut"),
        Part("other", "ci", "."),
    ),
    *map(build_nightly_step, find_nightly_files()),
    # Simulations: CI runs fixed seeds, and the full suite derives its seeds from the date.
    *(
        Step(
            f"simulate-{name}",
            "ci",
            f"python -m tests.simulations {name} --seeds {CI_SEEDS.get(name, SIMULATIONS[name].seeds)}",
        )
        for name in (
            "cluster",
            "histories",
            "store",
            "actors",
            "remoting",
            "powercut",
            "corruption",
            "kills",
            "members",
        )
    ),
    *map(build_search_step, SIMULATIONS.values()),
    Step("census", "full", "python -m tests.census", blocks_release=True),
    Step("sweep-sample", "ci", "python -m tests.sweep --sample 400"),
    Step("sweep-release", "release", f"python -m tests.sweep --sample 600 --seed {COMMIT_SEED}"),
    Step("sweep-all", "full", "python -m tests.sweep"),
    Step(
        "failed-calls-sample",
        "release",
        f"SWEEP_SAMPLE=12 SWEEP_SEED={COMMIT_SEED} {PYTEST} -m nightly tests/e2e/test_failed_calls.py",
    ),
    Step("differential", "full", "python -m tests.differential.replay", blocks_release=True),
    # Planted bugs: a sample in CI, and all in the full suite.
    Step("mutants-cluster", "ci", f"{MUTANTS} cluster --only endpoints_always_ready surge_one_too_many"),
    Step("mutants-store", "ci", f"{MUTANTS} store --only log_tail_lost no_up_to_date_check reply_before_fsync"),
    *(
        Step(f"all-mutants-{suite}", "full", f"make mutants ARGS='--jobs 1 {suite}'")
        for suite in ("cluster", "histories", "store", "actors", "remoting", "powercut", "differential", "operations")
    ),
    # Other versions of runtimes, tools and Python.
    *split_tests(
        "cri",
        # The steps of these two files choose their runtimes themselves, and include containerd.
        f"E2E_RUNTIMES=cri {PYTEST} -m e2e -k 'cri and not test_outages and not test_failed_calls'",
        Part("kubectl", "full", "e2e/test_kubectl.py e2e/test_helm.py"),
        Part("other", "full", "e2e"),
        serial=True,
    ),
    Step(
        "tools-kubectl",
        "full",
        f"E2E_KUBECTLS=kubectl-1.32,kubectl-1.34 {PYTEST} -m e2e tests/e2e/test_kubectl.py",
        serial=True,
    ),
    Step("tools-helm", "full", f"E2E_HELMS=helm-4 {PYTEST} -m e2e tests/e2e/test_helm.py", serial=True),
    build_python_step("3.12", "full"),
    build_python_step("3.13", "full"),
    # On Python 3.14, measuring branches hardly slows the tests.
    Step("coverage", "full", f"make coverage PYTHON=python3.14 VENV=.venv-pythons/coverage ARGS='{COVERAGE_FLOOR}'"),
    Step("lowest-dependencies", "full", "python tools/test_dependency_versions.py lowest", blocks_release=True),
    Step("newest-dependencies", "full", "python3.14 tools/test_dependency_versions.py newest"),
    Step("wheels", "full", "make wheels && sh tools/check_wheels.sh dist", serial=True, blocks_release=True),
    Step("engines", "full", "python -m tests.engines", serial=True),
    Step("vm", "full", "make test-vm", serial=True),
    Step("targets", "full", "sh tests/tools/run_targets.sh", serial=True),
    Step("clients", "full", "sh tests/clients/run.sh"),
    build_launcher_step("airflow"),
    build_launcher_step("dagster"),
    Step("postgres", "full", f"{PYTEST} -m '' tests/actors/durable/test_postgres.py"),
    Step("history", "full", f"PODIUM_MOMENTS=300 PODIUM_SECONDS=600 {PYTEST} --timeout=1800 tests/store/archive"),
    Step("week", "full", f"{EXAMPLES} -x --keep-duplicates $(yes examples/operators/test_tokens.py | head -n 10)"),
    Step("starts", "full", "python -m tests.cli.starts --runs 100", serial=True),
    Step("kill-reservations", "full", "python -m tests.actors.reservation_kills --kills 20"),
    Step("kill-machines", "full", "python -m tests.actors.machines --seconds 120", serial=True),
    Step("access", "full", "make oracle-access"),
    Step("validation", "full", "python -m tests.oracle.validation.compare"),
    Step("endurance", "full", "python -m tests.oracle.generated.endurance --seed 1 --requests 20000"),
    Step("frozen-engine", "release", f"{PYTEST} -m nightly tests/e2e/test_outages.py -k docker-frozen-docker"),
    build_prose_step(),
]
