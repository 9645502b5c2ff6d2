"""The taint by which an administrator declares that a machine is off."""

from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.kinds import NODES

OUT_OF_SERVICE = {"key": "node.kubernetes.io/out-of-service", "value": "nodeshutdown", "effect": "NoExecute"}
MAX_TAINT_ATTEMPTS = 10


async def set_out_of_service(client: Client, name: str, *, is_tainted: bool) -> None:
    """Add or remove the taint, if the Node exists. The node lifecycle controller may change taints at the same time."""
    for attempt in range(1, MAX_TAINT_ATTEMPTS + 1):
        try:
            node = await client.get(NODES, name)
            before = list(node.get("spec", {}).get("taints") or [])
            others = [taint for taint in before if taint["key"] != OUT_OF_SERVICE["key"]]
            if (after := [*others, OUT_OF_SERVICE] if is_tainted else others) != before:
                await client.update(NODES, {**node, "spec": {**node.get("spec", {}), "taints": after}})
            return
        except StatusError as error:
            if error.code == 404:
                return
            if error.code != 409 or attempt == MAX_TAINT_ATTEMPTS:
                raise
