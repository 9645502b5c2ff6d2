import gc

from orchestrator.apimachinery.encoded import encode
from orchestrator.client.view import PartDecoder, View
from orchestrator.scheduler.pod_info import read_pod_info


def test_pod_info_does_not_refer_to_the_view_that_caches_it() -> None:
    """A reference cycle would keep every revision of every pod in memory until the garbage collector runs."""
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "uid": "u"}, "spec": {"nodeName": "n"}}
    view = View(encode(pod, 3), PartDecoder())
    info = view.memoize(read_pod_info)
    assert (info.node, info.spec) == ("n", {"nodeName": "n"})
    assert not any(isinstance(referent, View) for referent in gc.get_referents(info))
