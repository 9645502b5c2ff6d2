"""Times a program's own controller on an embedded cluster: ``controllers.py SECONDS SIZE TITLE...``.

It also runs with other checkouts, so it uses only public names.
"""

import asyncio
import inspect
import json
import random
import sys
from datetime import datetime
from typing import TYPE_CHECKING, Any

from podium import Apply, Cluster, Controller

if TYPE_CHECKING:
    from podium import Actions, Observed, View  # Release 0.8.0 does not have all of these names.

OBJECTS = 1000
RULE = {"apiGroups": [""], "resources": ["configmaps", "secrets", "events"], "verbs": ["*"]}
RBAC = {"apiVersion": "rbac.authorization.k8s.io/v1", "metadata": {"name": "operator"}}
ACCOUNT = [
    {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "operator"}},
    RBAC | {"kind": "Role", "rules": [RULE]},
    RBAC
    | {
        "kind": "RoleBinding",
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "operator"},
        "subjects": [{"kind": "ServiceAccount", "name": "operator", "namespace": "default"}],
    },
]


def copy_to_secret(obj: View) -> Actions:
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": obj.name}}
    return Apply(secret | {"stringData": obj.object["data"]})


class Copies(Controller, kind="configmaps", namespace="default"):
    owns = ("secrets",)

    def plan(self, obj: View, observed: Observed, now: datetime) -> Actions:
        return copy_to_secret(obj)


def define_async_controller() -> type[Controller]:
    """Release 0.8.0 refuses this class."""

    class AsyncCopies(Controller, kind="configmaps", namespace="default"):
        owns = ("secrets",)

        async def plan(self, obj: View, observed: Observed, now: datetime) -> Actions:
            await asyncio.sleep(0)
            return copy_to_secret(obj)

    return AsyncCopies


PLAIN = "Controller: reconcile a change"
FEATURES = {
    PLAIN: lambda cluster: cluster.run(Copies),
    "Controller: the same with an async plan": lambda cluster: cluster.run(define_async_controller()),
    "Controller: the same as a ServiceAccount": lambda cluster: cluster.run(Copies, service_account="operator"),
}


def build_config_map(number: int) -> dict[str, Any]:
    metadata = {"name": f"settings-{number}"}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"turn": str(random.random())}}


async def measure_controller(title: str, size: int, seconds: float) -> float | None:
    from library import measure  # The folder of this script is on the path, unlike the package of this checkout.

    if title != PLAIN and "service_account" not in inspect.signature(Cluster.run).parameters:
        return None
    async with Cluster(nodes=1, clock="virtual") as cluster:
        await cluster.apply([*ACCOUNT, *map(build_config_map, range(size))])
        await FEATURES[title](cluster)
        await cluster.settle()

        async def change_object() -> None:
            async with cluster.watch("secrets") as changes:
                await cluster.apply(build_config_map(random.randrange(size)))
                await anext(changes)

        return await measure(change_object, seconds)


if __name__ == "__main__":
    seconds, size, titles = float(sys.argv[1]), int(sys.argv[2]), sys.argv[3:]
    random.seed(size)
    print(json.dumps([asyncio.run(measure_controller(title, size, seconds)) for title in titles]))
