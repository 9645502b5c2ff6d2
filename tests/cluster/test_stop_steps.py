"""One failing step of a cluster's stop does not skip the other steps."""

import pytest

from orchestrator.cluster.runtime import ClusterRuntime

STEPS = ["node_factory.stop_pods", "network.release", "node_factory.release"]


@pytest.mark.parametrize("failing_step", STEPS)
async def test_a_stop_runs_all_steps_and_then_raises_the_failure(failing_step, monkeypatch):
    cluster, calls = await ClusterRuntime().__aenter__(), []
    for step in STEPS:

        async def run_step(*args, step=step, **options):
            calls.append(step)
            if step == failing_step:
                raise OSError(step)

        owner, method = step.split(".")
        monkeypatch.setattr(getattr(cluster, owner), method, run_step)
    assert "server/store" in cluster.system.cells

    with pytest.raises(OSError, match=failing_step):
        await cluster.__aexit__(None, None, None)

    assert calls == STEPS
    assert "server/store" not in cluster.system.cells
