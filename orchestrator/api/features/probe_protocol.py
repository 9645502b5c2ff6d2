"""The default of ``httpGet.protocol``, which pods get while the gate H2CContainerProbe is on. Templates get none."""

from collections.abc import Iterator
from dataclasses import replace

from orchestrator.api.strategy import Rules, setdefault
from orchestrator.apimachinery.copying import deep_copy
from orchestrator.apimachinery.encoded import Object

DEFAULT_PROTOCOL = "HTTP1"


def add_protocol_default(rules: Rules) -> Rules:
    def set_defaults(pod: Object) -> None:
        rules.default(pod)
        if any("protocol" not in action for _, action in _iter_http_actions(pod)):
            pod["spec"] = deep_copy(pod["spec"])  # It may share parts with the stored pod.
            for _, action in _iter_http_actions(pod):
                setdefault(action, "protocol", DEFAULT_PROTOCOL)

    def prepare_update(new: Object, old: Object) -> None:
        """A pod that was stored while the gate was off stays without the default, because its spec is immutable."""
        rules.on_update(new, old)
        unset = {place for place, action in _iter_http_actions(old) if "protocol" not in action}
        for place, action in _iter_http_actions(new) if unset else ():
            if place in unset and action.get("protocol") == DEFAULT_PROTOCOL:
                del action["protocol"]

    return replace(rules, default=set_defaults, on_update=prepare_update)


def _iter_http_actions(pod: Object) -> Iterator[tuple[tuple[str, str], Object]]:
    """Each ``httpGet`` of a pod, after the names of its container and of its probe or hook."""
    for group in ("initContainers", "containers"):
        for container in pod["spec"].get(group) or ():
            lifecycle = container.get("lifecycle") or {}
            handlers = {key: container.get(key) for key in ("livenessProbe", "readinessProbe", "startupProbe")}
            for key, handler in (handlers | {key: lifecycle.get(key) for key in ("postStart", "preStop")}).items():
                if handler and handler.get("httpGet") is not None:
                    yield (container.get("name"), key), handler["httpGet"]
