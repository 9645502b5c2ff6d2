"""Runs calls on a cluster's event loop for code outside that loop."""

from actors._core import portal


class Portal(portal.Portal):
    """The way into the loop of a cluster."""

    fork_message = "the cluster runs in the parent process; give a forked process its kubeconfig instead"
    deadlock_message = (
        "a blocking method of the cluster was called on the cluster's own thread, where it would wait forever: "
        "a goal of wait, a behaviour or a program beside the cluster cannot call such a method"
    )
    is_always_awaited = False
    """Whether awaitable proxies return coroutines even to callers without an event loop."""

    def _build_stopped_error(self) -> Exception:
        return RuntimeError("the cluster has stopped")
