"""Creates the objects that a cluster starts with, where they are missing."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from actors import Context
from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.rules import rules
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object, encode
from orchestrator.apimachinery.meta import rfc3339
from orchestrator.apiserver.aggregation.front_proxy import merged
from orchestrator.apiserver.bootstrap.endpoints import NAME, NAMESPACE
from orchestrator.apiserver.bootstrap.flow_control import OBSOLETE, corrections
from orchestrator.apiserver.bootstrap.objects import api_service, widened
from orchestrator.apiserver.cause import cause_of
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.endpoint_reconciler import RECONCILE_SECONDS
from orchestrator.apiserver.flowcontrol.control import GROUP as FLOW_GROUP
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.storage import Storage, encoded_of
from orchestrator.store.protocol import Change, Outcome

API_SERVICE = object_key("", "services", NAMESPACE, NAME)


class FirstObjects:
    def __init__(self, context: Context, storage: Storage, kinds: Catalog, new_uid: Callable[[], str]) -> None:
        self._context = context
        self._storage = storage
        self._kinds = kinds
        self._new_uid = new_uid

    async def create(self, objects: Iterable[Object]) -> None:
        """Create the missing objects, in one proposal. Raises ``StatusError``."""
        wanted = {}
        for obj in objects:
            group, _, version = obj["apiVersion"].rpartition("/")
            resource = self._kinds.kind(group, version, obj["kind"])
            assert resource is not None, obj["kind"]
            metadata = obj["metadata"]
            wanted[object_key(group, resource.plural, metadata.get("namespace", ""), metadata["name"])] = obj
        obsolete = [object_key(FLOW_GROUP, "flowschemas", "", name) for name in OBSOLETE]
        held = (await self._storage.get([*wanted, *obsolete])).values
        stamp = rfc3339(self._context.clock.time())
        changes = []
        for (key, obj), value in zip(wanted.items(), held, strict=False):
            if value is not None and obj["kind"] == "ConfigMap":
                trusting = merged(encoded_of(value).decode(), obj["data"])
                if trusting is not None:
                    changes.append(Change(key, encode(trusting).parts(), expect=value.mod_revision))
            if value is not None and obj["kind"] == "ServiceCIDR":
                wider = widened(encoded_of(value).decode(), obj)
                if wider is not None:
                    changes.append(Change(key, encode(wider).parts(), expect=value.mod_revision))
            if value is None:
                obj["metadata"] = obj["metadata"] | {"uid": self._new_uid(), "creationTimestamp": stamp}
                its = rules(obj["apiVersion"].rpartition("/")[0], obj["kind"])
                if its.has_status and "status" not in obj:
                    obj["status"] = its.initial_status(obj)
                changes.append(Change(key, encode(obj).parts(), expect=0, cause=cause_of(None, "bootstrap")))
        changes += corrections([value for value in held if value and value.key.startswith(FLOW_GROUP)])
        if changes:
            results = await self._storage.commit(changes)
            assert all(result.outcome in (Outcome.DONE, Outcome.CONFLICT) for result in results)

    def keep_service(self, config: ServerConfig) -> Callable[[str, object, object], None]:
        """Returns a Service listener that recreates a deleted ``default/kubernetes``, like kube-apiserver."""

        def changed(key: str, _before: object, after: object) -> None:
            if key == API_SERVICE and after is None:
                self._context.task(self._return_service(config), "the API's Service")

        return changed

    async def _return_service(self, config: ServerConfig) -> None:
        while True:
            await self._context.clock.sleep(RECONCILE_SECONDS)
            try:
                await self.create(api_service(config))
                return
            except errors.StatusError as error:
                self._context.log.warning("default/kubernetes is missing", reason=str(error))
