"""All steps. ``.ci/run`` runs the suite ``ci``, and ``make test-full`` runs the suite ``full``.

``make release-check`` runs the suite ``release``, which includes ``ci`` and some steps of ``full``.
The mark ``nightly`` moves a test to the suite ``full``. Steps without a committed duration start in the table's order.
"""

import re
from dataclasses import replace
from functools import partial
from pathlib import Path, PurePath

from tests.simulations.catalog import SIMULATIONS, Simulation
from tools.runner.step import Step, Suite

TESTS = Path(__file__).parents[2] / "tests"
PYTEST = 'python -m pytest -q --junitxml="$JUNIT"'
SIMULATE = "python -m tests.simulations"
CI_SEEDS = {"cluster": 30, "histories": 60, "store": 500, "actors": 150, "powercut": 500, "corruption": 2000}
"""The numbers of seeds that CI runs of the simulations that only compute."""
COVERAGE_FLOOR = "--cov-fail-under=80.8 --cov-precision=1"
"""The percentage of statements and branches that the unit tests must reach. Raise the floor when the coverage rises."""
CONFORMANCE = 'python -m tests.conformance "$E2E" --ordinary-user --processes 5 --output .cache/conformance'
"""Beside other steps, ten processes delay the API's responses by seconds, and tests lose their races with the node."""
CRI_TESTS = "cri and not test_outages and not test_failed_calls"  # These two files choose their runtimes themselves.
LONG_SECONDS = 5 * 3600
KUBECTL, OUTAGES = "tests/e2e/test_kubectl.py", "tests/e2e/test_outages.py"
WEEKS = " examples/operators/test_tokens.py" * 9

Background = partial(Step, background=True)
Serial = partial(Step, serial=True)


def find_test_modules(pattern: re.Pattern[str]) -> list[str]:
    paths = (path for path in TESTS.rglob("test_*.py") if pattern.search(path.read_text()))
    return sorted(str(path.relative_to(TESTS)) for path in paths)


def block_release(step: Step, area: str) -> Step:
    """Add a step to the release check, which repeats the step after a change of its own files or of ``area``.

    The paths of the area are below ``orchestrator/``, unless they begin with a slash.
    """
    paths = [str(PurePath("orchestrator", path)).lstrip("/") for path in area.split()]
    return replace(step, blocks_release=True, area=(*paths, *re.findall(r"\btests/\S+", step.command)))


def isolate(step: Step) -> Step:
    return replace(step, command=f"python -m tests.support.isolate {step.command}", isolated=True)


def split_tests(prefix: str, command: str, **parts: str) -> dict[str, Step]:
    """Split a pytest command into one step for each part, which is a list of paths below ``tests/``.

    A test belongs to the part with the most specific path. A part with the path ``.`` therefore runs every test that
    no other part names, new files included.
    """
    paths_by_part = {part: [PurePath("tests", path) for path in paths.split()] for part, paths in parts.items()}
    all_paths = [path for paths in paths_by_part.values() for path in paths]
    steps = {}
    for part, paths in paths_by_part.items():
        ignored = [path for path in all_paths if any(parent in paths for parent in path.parents)]
        arguments = [*map(str, paths), *(f"--ignore={path}" for path in ignored)]
        steps[part] = Step(f"{prefix}-{part}", "ci", " ".join([command, *arguments]))
    return steps


def group_nightly_tests(**patterns: str) -> dict[str, Step]:
    """Build one step for each group of files with nightly tests. A file belongs to the first group that matches it."""
    remaining, steps = find_test_modules(re.compile(r"mark\.nightly")), {}
    for group, pattern in patterns.items():
        names = [name for name in remaining if re.fullmatch(pattern, name.removesuffix(".py"))]
        remaining = [name for name in remaining if name not in names]
        command = " ".join(["python -m tests.support.resume nightly", *(f"tests/{name}" for name in names)])
        steps[group] = Step(f"nightly-{group}", "full", command, timeout_seconds=LONG_SECONDS)
    return steps


def build_python_step(version: str, suite: Suite) -> Step:
    """Build the step that runs the unit tests on another Python, in a virtual environment of its own.

    CI runs only the quick tests of the code that depends most on asyncio.
    """
    python = f"python{version}"
    require_python = f"{python} --version || {{ echo 'no {python} on the PATH'; exit 77; }}"
    make = f"make PYTHON={python} VENV=.venv-pythons/{version}-{suite}"
    sample = "--quick tests/actors tests/client tests/embedding tests/http tests/testing"
    if suite == "ci":
        return Step(f"python-{version}", suite, f"{require_python}; {make} test ARGS='{sample}'")
    return Step(f"python-{version}-all", suite, f"{require_python}; {make} test && {make} test-medium JUNIT=")


def build_search_step(simulation: Simulation) -> Step:
    """Build the step that runs seeds which no earlier day has run."""
    jobs = 2 if simulation.needs_root else 1
    command = f"make simulate-{simulation.name} FIRST=today SEEDS={simulation.nightly_seeds} JOBS={jobs}"
    return Step(
        f"search-{simulation.name}", "full", command, serial=simulation.name == "members" or simulation.needs_root
    )


def build_launcher_step(framework: str) -> Step:
    """Build the step that runs a framework's example. The frameworks need different versions of the client."""
    venv, folder = f".cache/launchers/{framework}", "examples/launchers"
    install = f"python -m venv {venv} && {venv}/bin/pip install -q -e . -r {folder}/requirements-{framework}.txt"
    run_tests = f'AIRFLOW_HOME="$PWD/{venv}/home" {venv}/bin/{PYTEST} {folder}/test_{framework}.py'
    return Step(f"launchers-{framework}", "full", f"{install} && {run_tests}")


E2E = split_tests(
    "e2e",
    f"{PYTEST} -m 'e2e and not nightly'",
    other="e2e",
    packages=".",
    runtimes="kubelet e2e/test_pod_fields.py e2e/test_node_life.py",
    browser="e2e/test_ui.py e2e/test_ui_editor.py e2e/test_ui_map.py e2e/test_degradations.py",
    tools="e2e/test_kubectl.py e2e/test_helm.py e2e/test_charts.py",
)
SLOW_TESTS = split_tests(
    "slow",
    f"{PYTEST} -m 'slow and not e2e and not nightly'",
    node="cli daemon embedding kubelet network",
    other=".",
    cluster="cluster",
    recordings="oracle differential",
    actors="actors",
    store="store powercut",
)
NIGHTLY = group_nightly_tests(
    upgrades="e2e/test_(upgrade|release_data)",
    etcd="e2e/test_(etcd_(members|rollback|growth|encryption|sequences)|high_availability)",
    manual="docs/test_(reference|types)|e2e/test_etcd_move",
    members="e2e/test_(members|member_changes|etcd_store|cri_machines)",
    recovery="e2e/(test_(backup|incarnations|kill|full_disk|down|docker_faults)|hosts/test_service_upgrade)",
    confinement="e2e/test_(confinement|network_policy)",
    calls="e2e/test_failed_calls",
    outages="e2e/test_outages",
    network="e2e/((hosts|pod_network)/.*|test_.*(traffic|machines|dns|discovery|dual_stack|service_matrix|traefik))",
    e2e="e2e/.*",
    other=".*",
)

STEPS = [
    Step("conformance-programs", "release", f"{CONFORMANCE} --check-programs", is_gate=True),
    Step("check", "ci", "make check", is_gate=True),
    Background("counts", "ci", "make bench-counts", is_gate=True),
    Step("docs", "ci", "make docs", is_gate=True, background=True),
    *(replace(E2E[part], serial=True) for part in ("other", "packages")),
    Serial("last-release", "ci", "make test-compatibility"),
    Step("unit-medium", "ci", "make test-medium"),
    Step("unit", "ci", "make test"),
    *(isolate(step) if part == "node" else step for part, step in SLOW_TESTS.items()),
    *(isolate(E2E[part]) for part in ("runtimes", "browser", "tools")),
    Step("examples", "ci", "make test-examples"),
    build_python_step("3.15", "ci"),
    # Simulations: CI runs fixed seeds, and the full suite derives its seeds from the date.
    *(Step(f"simulate-{name}", "ci", f"{SIMULATE} {name}") for name in ("members", "kills", "remoting")),
    Background("sweep-sample", "ci", "python -m tests.sweep --sample 400"),
    Background("growth", "ci", "make bench-growth ARGS=--counts"),
    *(Background(f"simulate-{name}", "ci", f"{SIMULATE} {name} --seeds {count}") for name, count in CI_SEEDS.items()),
    # These two steps have an engine and a network of their own.
    block_release(
        Step("conformance", "release", CONFORMANCE),
        "api apimachinery apiserver controllers http kubelet network scheduler /tests/conformance",
    ),
    block_release(
        Step("node-image", "release", "python -m tests.engines --engine docker-kind"),
        "cli/kind kubelet/runtime/cri /tests/engines",
    ),
    # One sequence on each engine, in namespaces of its own. Together they have every event.
    block_release(
        Step("laptop", "release", f"{SIMULATE} laptop --seeds 3"),
        "cluster/network cluster/nodes daemon kubelet/runtime/docker machine_network network /tests/laptop",
    ),
    block_release(Step("bad-days", "release", f"{SIMULATE} postgres etcd --seeds 1"), "/actors /tests/actors/bad_days"),
    block_release(NIGHTLY["upgrades"], "cluster daemon store/log store/mvcc store/snapshot_file.py"),
    block_release(NIGHTLY["etcd"], "cluster/members store/etcd_backend"),
    block_release(NIGHTLY["manual"], "/docs /podium /actors embedding testing"),
    block_release(replace(NIGHTLY["members"], serial=True), "cluster/members store/replication"),
    block_release(replace(NIGHTLY["recovery"], serial=True), "cli/backup cluster/incarnation daemon store"),
    block_release(replace(NIGHTLY["confinement"], serial=True), "kubelet/runtime/process network"),
    NIGHTLY["calls"],
    # The cells of the outage table mostly wait, and each has its own namespaces.
    replace(NIGHTLY["outages"], command=f"{PYTEST} -m nightly {OUTAGES} -n 4", serial=True),
    *(replace(NIGHTLY[group], serial=True) for group in ("network", "e2e", "other")),
    block_release(
        Step("frozen-engine", "release", f"{PYTEST} -m nightly {OUTAGES} -k docker-frozen-docker"), "kubelet/runtime"
    ),
    *map(build_search_step, SIMULATIONS.values()),
    block_release(Step("census", "full", "python -m tests.census"), "apiserver client controllers /tests/census"),
    Step("sweep-all", "full", "python -m tests.sweep"),
    Step("sweep-workers", "full", "python -m tests.sweep --sample 400 --worker-api-server"),
    Step("differential-workers", "full", "python -m tests.differential.replay --worker-api-server"),
    block_release(
        Step("differential", "full", "python -m tests.differential.replay"),
        "controllers kubelet scheduler /tests/differential",
    ),
    *(
        Step(f"mutants-{suite}", "full", f"make mutants ARGS='--jobs 1 {suite}'")
        for suite in ("cluster", "histories", "store", "actors", "remoting", "powercut", "differential", "operations")
    ),
    # Other versions of runtimes, tools and Python.
    Serial("cri", "full", f"E2E_RUNTIMES=cri {PYTEST} -m e2e -k '{CRI_TESTS}' tests/e2e", timeout_seconds=LONG_SECONDS),
    Serial("tools-kubectl", "full", f"E2E_KUBECTLS=kubectl-1.32,kubectl-1.34 {PYTEST} -m e2e {KUBECTL}"),
    Serial("tools-helm", "full", f"E2E_HELMS=helm-4 {PYTEST} -m e2e tests/e2e/test_helm.py"),
    build_python_step("3.15", "full"),
    Step("coverage", "full", f"make coverage ARGS='{COVERAGE_FLOOR}'"),
    block_release(
        Step("lowest-dependencies", "full", "python tools/test_dependency_versions.py lowest"), "/pyproject.toml"
    ),
    Step("newest-dependencies", "full", "python tools/test_dependency_versions.py newest"),
    Serial("wheels", "full", "make wheels && sh tools/check_wheels.sh dist", blocks_release=True),
    Serial("engines", "full", "python -m tests.engines"),
    Serial("vm", "full", "make test-vm"),
    Serial("targets", "full", "sh tests/tools/run_targets.sh"),
    Step("clients", "full", "sh tests/clients/run.sh"),
    build_launcher_step("airflow"),
    build_launcher_step("dagster"),
    Step("history", "full", f"PODIUM_MOMENTS=300 PODIUM_SECONDS=600 {PYTEST} --timeout=1800 tests/store/archive"),
    Step("week", "full", f'make test-examples ARGS="-x --keep-duplicates -k test_tokens.py {WEEKS}"'),
    Serial("starts", "full", "python -m tests.cli.starts --runs 100"),
    Step("kill-reservations", "full", "python -m tests.actors.reservation_kills --kills 20"),
    Serial("kill-machines", "full", "python -m tests.actors.machines --seconds 120"),
    Step("access", "full", "make oracle-access"),
    Step("validation", "full", "python -m tests.oracle.validation.compare"),
    Step("endurance", "full", "python -m tests.oracle.generated.endurance --seed 1 --requests 20000"),
]
