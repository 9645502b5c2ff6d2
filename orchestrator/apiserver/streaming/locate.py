"""Finds the kubelet of a pod and selects the container for logs, exec and attach."""

from collections.abc import Callable

import msgspec

from actors import Ref
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.schema import load_schema
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object, encode_part
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.frontend_messages import LocatePod, PodLocation
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.apiserver.writes.write import Admit, Operation, WriteAction
from orchestrator.client.nodes.requests import NodeRequest
from orchestrator.client.protocol import Request, Target, Verb

DEFAULT_CONTAINER = "kubectl.kubernetes.io/default-container"


def build_connect_options(call: Call, old: Object | None, kinds: ResourceCatalog) -> Object:
    """What admission sees of a CONNECT."""
    subresource = call.subresource_info
    return {
        "apiVersion": "v1",
        "kind": subresource.kind if subresource is not None else "",
        **(call.decode_body() or {}),
    }


CONNECT = WriteAction(Operation.CONNECT, build_connect_options, prepares=False, encodes=False)
"""Exec, attach, port-forward and logs are streams between the caller and a kubelet; they pass admission once."""


class PodLocator:
    """Finds the kubelet and the container for a stream. ``nodes`` None: this server reaches no kubelets."""

    def __init__(
        self,
        storage: StoreClient,
        authorizer: Authorizer,
        admit: Admit,
        nodes: Callable[[str], Ref[NodeRequest]] | None,
        gates: frozenset[str],
    ) -> None:
        self._upgrades_need_create = "AuthorizePodWebsocketUpgradeCreatePermission" in gates
        self._storage = storage
        self._authorizer = authorizer
        self._admit = admit
        self._nodes = nodes

    async def locate(self, message: LocatePod) -> PodLocation:
        """Find a pod's kubelet. If the request is refused or fails, the reply has the error as a Status."""
        try:
            return await self._authorize_and_locate(message)
        except errors.StatusError as error:
            return PodLocation(status=error.status)

    async def _authorize_and_locate(self, message: LocatePod) -> PodLocation:
        attributes = RequestAttributes(
            message.verb, "", "v1", "pods", message.subresource, message.namespace, message.name
        )
        await self._authorizer.require_allowed(message.identity, attributes)
        if self._upgrades_need_create and message.verb == "get" and message.subresource != "log":
            # A WebSocket begins with a GET, but a user who may only read must not get a shell.
            await self._authorizer.require_allowed(message.identity, msgspec.structs.replace(attributes, verb="create"))
        value = (await self._storage.get([object_key("", "pods", message.namespace, message.name)])).values[0]
        if value is None:
            raise errors.not_found("", "pods", message.name)
        pod = to_encoded_object(value).decode()
        container = "" if message.subresource == "portforward" else select_container(pod, message.container)
        node = pod["spec"].get("nodeName")
        if not node:
            raise errors.bad_request(f"pod {message.name} does not have a host assigned")
        if self._nodes is None:
            raise errors.service_unavailable("this server reaches no kubelets")
        if message.subresource != "log":
            await self._admit(_build_connect_call(message, container), CONNECT)
        is_pending = pod.get("status", {}).get("phase") == "Pending"
        return PodLocation(self._nodes(node), pod["metadata"]["uid"], container, node_name=node, is_pending=is_pending)


def _build_connect_call(message: LocatePod, container: str) -> Call:
    resource = load_schema().resource("", "v1", "pods")
    assert resource is not None
    target = Target("", "v1", "pods", message.namespace, message.name, message.subresource)
    body = encode_part({**message.options, **({"container": container} if container else {})})
    return Call(message.identity, Request(Verb.CREATE, target, body), resource, 0.0)


def select_container(pod: Object, requested: str) -> str:
    """The requested container, else the one in the default-container annotation, else the only one.

    Raises BadRequest if the container does not exist or the choice is ambiguous.
    """
    spec, name = pod["spec"], pod["metadata"]["name"]
    kinds = ("initContainers", "containers", "ephemeralContainers")
    names = [container["name"] for kind in kinds for container in spec.get(kind) or ()]
    if requested:
        if requested not in names:
            raise errors.bad_request(f"container {requested} is not valid for pod {name}")
        return requested
    annotated = (pod["metadata"].get("annotations") or {}).get(DEFAULT_CONTAINER)
    if annotated in names:
        return str(annotated)
    regular_names = [container["name"] for container in spec["containers"]]
    if len(regular_names) == 1:
        return str(regular_names[0])
    choices = " ".join(regular_names)
    raise errors.bad_request(f"a container name must be specified for pod {name}, choose one of: [{choices}]")
