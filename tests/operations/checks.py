"""What must hold after any sequence, once the printed advice has been followed."""

import contextlib

from tests.operations.machine import API_ERRORS, Machine
from tests.operations.operations import Site
from tests.operations.workloads import (
    FIRST_POD_NUMBER,
    PODS,
    VolumeFile,
    create_object,
    find_ready_node,
    read_phase,
    read_volume,
    wait_for,
)

CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
UNPLACED_VOLUME_SECONDS = 20
"""How long a pod is watched that may either get the files of its volume or not start."""


def check_site(site: Site) -> None:
    server = site.machines[min(site.model.voters - site.model.stale)]
    machines = [site.machines[number] for number in site.model.roles]
    check_single_cluster(site, server)
    for machine in machines:
        site.workloads.deploy(server, machine)
    for machine in machines:
        check_node_agrees(server, machine)
    check_volume_files(site, server)
    for starts in site.workloads.starts_dir.iterdir():
        count = len(starts.read_text())
        assert count == 1, f"the pod {starts.name} must run once, but has started {count} times"


def check_single_cluster(site: Site, server: Machine) -> None:
    """Every member accepts a write, and every write that any machine accepts reaches the same cluster."""
    for number, machine in site.machines.items():
        config_map = {"metadata": {"name": f"through-box{number}"}}
        if site.model.roles.get(number) == "member":
            create_object(machine, CONFIG_MAPS, config_map)
        else:
            try:
                machine.request("POST", CONFIG_MAPS, config_map)
            except API_ERRORS:
                continue
        names = wait_for("a list", lambda: [item["metadata"]["name"] for item in _list_items(server, CONFIG_MAPS)])
        assert f"through-box{number}" in names, f"box{number} and box{server.number} accept writes for two clusters"


def check_node_agrees(server: Machine, machine: Machine) -> None:
    """The machine runs exactly the pods that the API shows as running there, and every pod that restarts runs."""
    difference = ""

    def agrees() -> bool:
        nonlocal difference
        node = find_ready_node(server, machine)
        pods = [pod for pod in _list_items(server, PODS) if pod["spec"].get("nodeName") == node]
        shown = {pod["metadata"]["name"] for pod in pods if _is_shown_as_running(pod)}
        expected = {pod["metadata"]["name"] for pod in pods if pod["status"]["phase"] not in ("Succeeded", "Failed")}
        sleeping = [arguments[1] for _, arguments in machine.list_processes() if arguments[:1] == ["sleep"]]
        running = sorted(f"p{number}" for number in sleeping if float(number) >= FIRST_POD_NUMBER)
        difference = f"it runs {running}, and the API shows {sorted(shown)} of {sorted(expected)} as running"
        return node is not None and running == sorted(shown) == sorted(expected)

    try:
        wait_for("agreement", agrees)
    except AssertionError:
        raise AssertionError(f"box{machine.number} disagrees with the API: {difference}") from None


def check_volume_files(site: Site, server: Machine) -> None:
    """Every file is still on its machine. A pod of a claim that the cluster still has never misses the file."""
    readers: list[tuple[str, VolumeFile, bool]] = []
    for file in site.workloads.files:
        contents = [path.read_text() for path in file.machine.data_dir.glob(f"claims/*/{file.name}")]
        assert contents == [f"{file.name}\n"], f"box{file.machine.number} has lost the file of the claim {file.claim}"
        if volume := read_volume(server, file.claim):
            reader = site.workloads.create_pod(server, f"cat $PODIUM_ROOT/data/{file.name}", claim=file.claim)
            readers.append((reader, file, file.machine.number in site.model.roles and "nodeAffinity" in volume["spec"]))

    def has_ended(pod: str) -> bool:
        return read_phase(server, pod) in ("Succeeded", "Failed")

    for pod, file, must_start in readers:
        if must_start:
            wait_for(f"a pod starts with the claim {file.claim}", lambda pod=pod: has_ended(pod))
    with contextlib.suppress(AssertionError):
        wait_for("the other pods", lambda: all(has_ended(pod) for pod, _, _ in readers), UNPLACED_VOLUME_SECONDS)
    for pod, file, _ in readers:
        assert read_phase(server, pod) != "Failed", f"a pod has started without the file of the claim {file.claim}"


def _list_items(server: Machine, path: str) -> list[dict]:
    return server.request("GET", path)["items"]


def _is_shown_as_running(pod: dict) -> bool:
    return any("running" in status["state"] for status in pod["status"].get("containerStatuses", ()))
