from __future__ import annotations

import gc

from orchestrator.apimachinery.encoded import encode
from orchestrator.client.view import PartDecoder, View
from orchestrator.scheduler.pod_info import read_pod_info


def test_facts_do_not_hold_the_view_that_holds_them() -> None:
    """A reference cycle would keep every revision of every pod in memory until the garbage collector runs."""
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "uid": "u"}, "spec": {"nodeName": "n"}}
    view = View(encode(pod, 3), PartDecoder())
    facts = view.memoize(read_pod_info)
    assert (facts.node, facts.spec) == ("n", {"nodeName": "n"})
    assert not any(isinstance(held, View) for held in gc.get_referents(facts))
