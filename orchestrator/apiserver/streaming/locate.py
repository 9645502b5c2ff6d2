"""Finds the kubelet of a pod and selects the container for logs, exec and attach."""

from __future__ import annotations

from collections.abc import Callable

from actors import Ref
from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.schema import schema
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object, encode_part
from orchestrator.apiserver.authorizer import Authorizer
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.door_messages import Locate, Located
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.rbac import Attributes
from orchestrator.apiserver.storage import Storage, encoded_of
from orchestrator.apiserver.writes.write import Action, Admit, Operation
from orchestrator.client.node_requests import NodeRequest
from orchestrator.client.protocol import Request, Target, Verb

DEFAULT_CONTAINER = "kubectl.kubernetes.io/default-container"


def options(call: Call, old: Object | None, kinds: Catalog) -> Object:
    """What admission sees of a CONNECT."""
    below = call.below
    return {"apiVersion": "v1", "kind": below.kind if below is not None else "", **(call.body() or {})}


CONNECT = Action(Operation.CONNECT, options, prepares=False, encodes=False)
"""Exec, attach, port-forward and logs are streams between the caller and a kubelet; they pass admission once."""


class Locator:
    """Finds the kubelet and the container for a stream. ``nodes`` None: this server reaches no kubelets."""

    def __init__(
        self, storage: Storage, authorizer: Authorizer, admit: Admit, nodes: Callable[[str], Ref[NodeRequest]] | None
    ) -> None:
        self._storage = storage
        self._authorizer = authorizer
        self._admit = admit
        self._nodes = nodes

    async def locate(self, message: Locate) -> Located:
        """Find a pod's kubelet. If the request is refused or fails, the reply has the error as a Status."""
        try:
            return await self._located(message)
        except errors.StatusError as error:
            return Located(status=error.status)

    async def _located(self, message: Locate) -> Located:
        asked = Attributes(message.verb, "", "v1", "pods", message.subresource, message.namespace, message.name)
        await self._authorizer.demand(message.identity, asked)
        value = (await self._storage.get([object_key("", "pods", message.namespace, message.name)])).values[0]
        if value is None:
            raise errors.not_found("", "pods", message.name)
        pod = encoded_of(value).decode()
        container = "" if message.subresource == "portforward" else container_of(pod, message.container)
        node = pod["spec"].get("nodeName")
        if not node:
            raise errors.bad_request(f"pod {message.name} does not have a host assigned")
        if self._nodes is None:
            raise errors.service_unavailable("this server reaches no kubelets")
        if message.subresource != "log":
            await self._admit(_call(message, container), CONNECT)
        return Located(self._nodes(node), pod["metadata"]["uid"], container)


def _call(message: Locate, container: str) -> Call:
    resource = schema().resource("", "v1", "pods")
    assert resource is not None
    target = Target("", "v1", "pods", message.namespace, message.name, message.subresource)
    body = encode_part({**message.options, **({"container": container} if container else {})})
    return Call(message.identity, Request(Verb.CREATE, target, body), resource, 0.0)


def container_of(pod: Object, wanted: str) -> str:
    """The requested container, else the one in the default-container annotation, else the only one.

    Raises BadRequest if the container does not exist or the choice is ambiguous.
    """
    spec, name = pod["spec"], pod["metadata"]["name"]
    kinds = ("initContainers", "containers", "ephemeralContainers")
    names = [one["name"] for kind in kinds for one in spec.get(kind) or ()]
    if wanted:
        if wanted not in names:
            raise errors.bad_request(f"container {wanted} is not valid for pod {name}")
        return wanted
    annotated = (pod["metadata"].get("annotations") or {}).get(DEFAULT_CONTAINER)
    if annotated in names:
        return str(annotated)
    plain = [one["name"] for one in spec["containers"]]
    if len(plain) == 1:
        return str(plain[0])
    choices = " ".join(plain)
    raise errors.bad_request(f"a container name must be specified for pod {name}, choose one of: [{choices}]")
