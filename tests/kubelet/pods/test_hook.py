"""The request of an HTTP hook."""

from types import SimpleNamespace

import pytest

from orchestrator.kubelet.pods.hook import HookRunner
from orchestrator.kubelet.pods.pod import Container, HttpGet, LifecycleHandler
from orchestrator.kubelet.probes.prober import ProbeResult


@pytest.mark.parametrize(
    ("headers", "agent"), [([], "kube-lifecycle"), ([{"name": "user-AGENT", "value": "own"}], "own")]
)
async def test_a_hook_sends_one_user_agent(headers, agent):
    async def run_probe(container, kind, probe, **target):
        sent.extend(header["value"].partition("/")[0] for header in probe.http_get.http_headers)
        return ProbeResult(True)

    sent, hook = [], LifecycleHandler(http_get=HttpGet(http_headers=headers))
    await HookRunner(None, SimpleNamespace(run_probe=run_probe), None).run(
        Container("app"), hook, container_id="", ip="", seconds=1
    )
    assert sent == [agent]
