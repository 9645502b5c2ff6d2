"""The delays with which writes take effect in Kubernetes. A cluster with the setting ``delays`` has them for good.

Each delay is a lag of watch events, as the fault ``Lag`` causes it, and is drawn from a range of seconds.
``tests/differential/delays.py`` measures the ranges.
"""

import random
from collections import defaultdict, deque

from actors import Actor, Context
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.mirror import ObjectMirror, prefix_of
from orchestrator.client.messages import Enqueue
from orchestrator.embedding.injection.delayed_watcher import DelayedWatcher

Range = tuple[float, float]

CONTROLLER_SECONDS: Range = (0.006, 0.012)
"""The range is narrow, so that the write of one controller precedes that of a chain of two controllers."""
SECONDS_BY_CONTROLLER: dict[str, Range] = {"namespace": (5.3, 5.7)}
KUBELET_SECONDS: Range = (0.5, 2.0)
POLICY_SECONDS: Range = (0.1, 1.0)
"""kube-apiserver compiles changed admission policies once a second."""
WEBHOOK_SECONDS: Range = (0.001, 0.008)
SECONDS_BY_PREFIX: dict[str, Range] = {
    f"admissionregistration.k8s.io/{phase}{plural}/": seconds
    for phase in ("mutating", "validating")
    for plural, seconds in (
        ("admissionpolicies", POLICY_SECONDS),
        ("admissionpolicybindings", POLICY_SECONDS),
        ("webhookconfigurations", WEBHOOK_SECONDS),
    )
}
LONGEST_SECONDS = max(most for _, most in (KUBELET_SECONDS, POLICY_SECONDS, *SECONDS_BY_CONTROLLER.values()))


def delay_controller(name: str, controller: Actor, source: random.Random) -> Actor:
    """Wrap the built-in controller ``name``, so that it learns of changes late."""
    seconds = SECONDS_BY_CONTROLLER.get(name, CONTROLLER_SECONDS)
    return DelayedWatcher(controller, lambda: source.uniform(*seconds), lambda: False, delayed_types=(Enqueue,))


class LaggingMirror(ObjectMirror):
    """Passes changes to admission late and in order. The first list of a kind is not delayed."""

    def __init__(self, context: Context) -> None:
        super().__init__()
        self._context = context
        self._pending: defaultdict[str, deque[tuple[float, str, Object | None, Object | None]]] = defaultdict(deque)

    def _notify_listeners(self, key: str, before: Object | None, after: Object | None) -> None:
        prefix, context = prefix_of(key), self._context
        if prefix not in SECONDS_BY_PREFIX or prefix not in self._complete:
            super()._notify_listeners(key, before, after)
            return
        due_at = context.clock.monotonic() + context.random.uniform(*SECONDS_BY_PREFIX[prefix])
        pending = self._pending[prefix]
        pending.append((due_at, key, before, after))
        if len(pending) == 1:
            context.task(self._deliver_changes(prefix), "delayed changes")

    async def _deliver_changes(self, prefix: str) -> None:
        clock, pending = self._context.clock, self._pending[prefix]
        while pending:
            await clock.sleep(max(pending[0][0] - clock.monotonic(), 0.0))
            _, key, before, after = pending.popleft()
            super()._notify_listeners(key, before, after)
