"""Plays a history. The cluster then settles, and a restart must change nothing."""

import asyncio
import math
import tempfile
from collections import Counter
from pathlib import Path

import pytest

from orchestrator import Behaviour, Cluster, Rule
from orchestrator.apimachinery.errors import StatusError
from orchestrator.embedding.verbs import get_runtime
from orchestrator.testing.swarm import exploring
from orchestrator.testing.swarm.simulation import GuardedLoop
from tests.histories.edits import KINDS, NoObject, draw_history, end_faults, get_theme, perform_edit
from tests.histories.network import NetworkComponents, define_gateway_api, replace_sockets
from tests.histories.objects import NAMES, NAMESPACES
from tests.histories.state import (
    compare_states,
    find_listed_case,
    has_chosen_other_victims,
    has_taken_reserved_claim,
    read_state,
)

SAFETY_NETS = (
    "orchestrator.scheduler.queue.UNSCHEDULABLE_SECONDS",
    "orchestrator.controllers.accounts.resource_quota.RESYNC_SECONDS",
    "orchestrator.kubelet.kubelet.STATUS_HEARTBEATS",
)
"""These periods never end here, so that work which only a safety net would start is left for the restart."""
BACKOFF_LIMITS = {
    "orchestrator.client.workqueue.BACKOFF_MAX_SECONDS": 20,
    "orchestrator.client.reflector.Reflector.backoff_max_seconds": 5,
}
"""A refused write or watch waits for its back-off, as in Kubernetes. Here that wait is shorter than the quiet time."""
QUIET_SECONDS, MAX_SETTLING_SECONDS, RESTART_SECONDS = 25, 500, 5
BEHAVIOURS = (
    Rule(Behaviour(run_seconds=math.inf), image="server*"),
    Rule(Behaviour(stop_seconds=100_000), image="lingering*"),
    Rule(Behaviour(run_seconds=1), image="task*"),
    Rule(Behaviour(run_seconds=1, exit_code=1), image="crash*"),
)
CLUSTER_OPTIONS = {"behaviours": BEHAVIOURS, "normal_events": False, "load_balancer_addresses": "198.18.0.0/30"}
REQUIRED_EVENTS = (
    *("apply", "replace", "recreate", "patch", "delete", "hold", "evict", "resize", "blind"),
    *(f"compared {name}" for name in ("rules of services", "rules of policies", "records", "routes", "certificates")),
)
prepare_process = exploring.prepare_process


def run_seed(seed):
    events = Counter()
    differences = find_differences(seed, draw_history(seed), events)
    assert not differences, f"{format_differences(differences)}\nshorten: python -m tests.histories {seed}"
    return events


def format_differences(differences):
    return "\n".join(f"{path}: {old} -> {new}" for path, (old, new) in list(differences.items())[:8])


def find_differences(seed, history, events, log=lambda edit, name: None):
    """The unlisted differences after the restart, except for objects that also change without a restart."""
    differences = play_history(seed, history, events, log)
    if not differences:
        return {}
    events["control run"] += 1
    expected = set(map(_get_subject, play_history(seed, history, Counter(), lambda *_: None, restarts=False)))
    return {path: pair for path, pair in differences.items() if _get_subject(path) not in expected}


def _get_subject(path):
    """The key of a changed object. For a new object only its kind and namespace count, because names are random."""
    return path.rpartition("/")[0] if path.endswith(" exists") else path.split()[0]


def play_history(seed, history, events, log, *, restarts=True):
    async def play(folder):
        theme = get_theme(seed)
        async with Cluster(0, clock="virtual", **CLUSTER_OPTIONS) as cluster:
            await _prepare_cluster(cluster, theme)
            network = NetworkComponents(cluster, theme, folder)
            await network.restart()
            await _perform_edits(cluster, history, events, log)
            return await _compare_around_restart(cluster, network, theme, restarts, events)

    with pytest.MonkeyPatch.context() as monkeypatch, tempfile.TemporaryDirectory() as folder:
        replace_sockets(monkeypatch)
        for name, value in (dict.fromkeys(SAFETY_NETS, 10**9) | BACKOFF_LIMITS).items():
            monkeypatch.setattr(name, value)
        with asyncio.Runner(loop_factory=lambda: GuardedLoop(seed)) as runner:
            return runner.run(play(Path(folder)))


async def _perform_edits(cluster, history, events, log):
    for edit in history:
        try:
            log(edit, await perform_edit(cluster, edit))
            events[edit.verb] += 1
        except (StatusError, NoObject) as error:
            log(edit, f"(refused: {error})")
            events["refused edit"] += 1
        await cluster.system.clock.sleep(edit.pause_seconds)
    await end_faults(cluster)


async def _prepare_cluster(cluster, theme):
    for name in NAMESPACES:
        await cluster.client.create(KINDS["namespaces"], {"metadata": {"name": name}})
    for value, name in enumerate(NAMES, 1):
        await cluster.client.create(KINDS["priorityclasses"], {"metadata": {"name": name}, "value": value})
    if theme == "gateways":
        await define_gateway_api(cluster.client)
    await cluster.advance(1)


async def _wait_until_settled(cluster, network, theme):
    """Returns the state. Events may go on, as for a pod that a controller can never create."""
    await cluster.advance(QUIET_SECONDS / 2)
    state = await read_state(cluster, network, theme)
    for _ in range(MAX_SETTLING_SECONDS // QUIET_SECONDS):
        await cluster.advance(QUIET_SECONDS)
        previous, state = state, await read_state(cluster, network, theme)
        if state == previous:
            return state
    raise AssertionError(f"the cluster does not settle: {format_differences(compare_states(previous, state))}")


async def _compare_around_restart(cluster, network, theme, restarts, events):
    before = await _wait_until_settled(cluster, network, theme)
    assert not get_runtime(cluster).informers.verify()
    differences = {}
    if network.readers:  # These components restart first, so that no listed difference changes what they compute.
        if restarts:
            await network.restart()
        await cluster.advance(RESTART_SECONDS)
        differences = compare_states(before, await read_state(cluster, network, theme))
    if restarts:
        kubelets = [f"nodes/{name}" for name in cluster.node_names()]
        for path in ["server/apiserver"] * (theme == "accounts") + ["control-plane", "fleet", *kubelets]:
            assert cluster.system.kill(path), path
    await cluster.advance(RESTART_SECONDS)
    after = await read_state(cluster, network, theme) | {name: before[name] for name in network.readers}
    differences |= compare_states(before, after)
    events.update(f"compared {name}" for name in network.readers if before[name])
    if has_chosen_other_victims(differences, before):
        events["listed: other victims"] += 1
        return {}
    if differences and has_taken_reserved_claim(differences, before):
        events["listed: reserved claim"] += 1
        return {}
    cases = {path: find_listed_case(path, before) for path in differences}
    events.update({f"listed: {case}" for case in cases.values() if case})
    return {path: pair for path, pair in differences.items() if not cases[path]}
