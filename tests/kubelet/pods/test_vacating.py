"""The pods of a claim that is being restored."""

import pytest

from orchestrator.kubelet.pods.action import PrepareVolumes, StopContainer, StopSandbox
from orchestrator.kubelet.pods.backoff import Backoff
from orchestrator.kubelet.pods.plan import plan_pod
from orchestrator.kubelet.pods.vacating import RESTORE_VERDICT, follow_vacating, holds_claim
from orchestrator.kubelet.volumes.holds import hold_volume, is_held
from tests.kubelet.pod_builders import NOW, build_pod_state, container, exited, manifest, observed, running

VOLUMES = [{"name": "data", "persistentVolumeClaim": {"claimName": "orders"}}]


def build_user(policy):
    spec = manifest(container(), restartPolicy=policy, volumes=VOLUMES)
    return build_pod_state(spec, observed(running(), is_vacating=True))


def plan_next(state):
    follow_vacating(state)
    return plan_pod(state.pod(), state.observed, NOW).actions


@pytest.mark.parametrize("policy", ["Always", "OnFailure"])
def test_a_pod_stops_and_starts_again_although_it_exits_with_success(policy):
    state = build_user(policy)
    claim = f"{state.namespace}/orders"
    assert [holds_claim(state, name) for name in (claim, "other/orders", f"{claim}2")] == [True, False, False]
    assert plan_next(state) == (StopContainer("app", NOW + 30, "Stopping container app"),)
    state.observed.containers["app"] = exited(code=0)
    assert (plan_next(state), holds_claim(state, claim)) == ((StopSandbox(),), True)
    state.observed.sandbox = None
    actions = plan_next(state)
    assert (actions[0], actions[-1].attempt, holds_claim(state, claim)) == (PrepareVolumes(), 1, False)


def test_a_pod_that_kept_crashing_starts_at_once_with_the_new_files():
    state = build_user("Always")
    state.observed.containers["app"], state.observed.sandbox = exited(), None
    state.observed.container_state("app").backoff = Backoff(300.0, NOW)
    assert plan_next(state)[-1].attempt == 1


def test_a_pod_that_may_not_restart_fails_as_disrupted():
    state = build_user("Never")
    follow_vacating(state)
    assert state.observed.verdict == RESTORE_VERDICT


def test_the_file_of_a_killed_restore_holds_no_volume(tmp_path):
    (tmp_path / ".data.hold").touch()
    assert not is_held(tmp_path / "data")
    with hold_volume(tmp_path / "data"):
        assert (is_held(tmp_path / "data"), is_held(tmp_path / "other")) == (True, False)
    assert not list(tmp_path.iterdir())
