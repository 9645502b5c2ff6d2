"""Creates the objects that a cluster starts with, and updates those that an earlier release wrote."""

from collections.abc import Callable, Iterable

from actors import Context
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.rules import find_rules
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object, encode
from orchestrator.apimachinery.meta import rfc3339
from orchestrator.apiserver.aggregation.front_proxy import merge_auth_config
from orchestrator.apiserver.bootstrap.endpoint_reconciler import RECONCILE_SECONDS
from orchestrator.apiserver.bootstrap.endpoints import NAME, NAMESPACE
from orchestrator.apiserver.bootstrap.flow_control import OBSOLETE, plan_flow_control_updates
from orchestrator.apiserver.bootstrap.objects import add_second_ip_family, build_api_service
from orchestrator.apiserver.bootstrap.role_updates import binds_another_role, reconcile_default_role
from orchestrator.apiserver.cause import encode_cause
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.flowcontrol.control import GROUP as FLOW_GROUP
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.health import BackgroundWork
from orchestrator.store.protocol import Change, ChangeOutcome, Value

API_SERVICE = object_key("", "services", NAMESPACE, NAME)
MAX_ATTEMPTS = 5
"""How often a start reads and writes the default objects. A conflict with another member needs two attempts."""
EXPECTED = (ChangeOutcome.DONE, ChangeOutcome.CONFLICT, ChangeOutcome.NO_SPACE)
DEFAULT_OBJECTS = BackgroundWork(
    "default-objects",
    "default objects, such as roles, are missing or out of date",
    "free space in the store, then restart the cluster",
    min_failures=1,
    min_seconds=0,
)
SERVICE_RECREATION = BackgroundWork(
    "api-service", "the Service default/kubernetes is missing", "check that the store has a majority and free space"
)


class DefaultObjectReconciler:
    def __init__(
        self, context: Context, storage: StoreClient, kinds: ResourceCatalog, new_uid: Callable[[], str]
    ) -> None:
        self._context = context
        self._storage = storage
        self._kinds = kinds
        self._new_uid = new_uid

    async def ensure_objects(self, objects: Iterable[Object]) -> None:
        """Create the missing objects and update the outdated ones, in one proposal. Raises ``StatusError``."""
        wanted = {}
        for obj in objects:
            group, _, version = obj["apiVersion"].rpartition("/")
            resource = self._kinds.kind(group, version, obj["kind"])
            assert resource is not None, obj["kind"]
            metadata = obj["metadata"]
            wanted[object_key(group, resource.plural, metadata.get("namespace", ""), metadata["name"])] = obj
        for _ in range(MAX_ATTEMPTS):
            changes = await self._plan_changes(wanted)
            results = list(zip(changes, await self._storage.commit(changes), strict=True))
            assert all(result.outcome in EXPECTED for _, result in results)
            if any(result.outcome == ChangeOutcome.NO_SPACE for _, result in results):
                # The server has to start all the same: users make room by deleting objects through it.
                self._context.log.warning("default objects are out of date", reason="the store is full")
                DEFAULT_OBJECTS.report_failure("the store is full")
                return
            # A create that conflicts needs no second attempt: another member has just made the same object.
            if not any(change.expect and result.outcome == ChangeOutcome.CONFLICT for change, result in results):
                DEFAULT_OBJECTS.report_success()
                return
        self._context.log.warning("default objects are out of date", reason="other writers keep changing them")

    async def _plan_changes(self, wanted: dict[str, Object]) -> list[Change]:
        """The writes that the store needs now. Each applies only to the revision that was read."""
        obsolete = [object_key(FLOW_GROUP, "flowschemas", "", name) for name in OBSOLETE]
        stored_values = (await self._storage.get([*wanted, *obsolete])).values
        timestamp = rfc3339(self._context.clock.time())
        changes, cause = [], encode_cause(None, "bootstrap")
        for (key, obj), value in zip(wanted.items(), stored_values, strict=False):
            new = (
                self._prepare_new_object(obj, timestamp)
                if value is None
                else self._build_replacement(value, obj, timestamp)
            )
            if new is not None:
                expect = 0 if value is None else value.mod_revision
                changes.append(Change(key, encode(new).parts(), expect=expect, cause=cause))
        return changes + plan_flow_control_updates(
            [value for value in stored_values if value and value.key.startswith(FLOW_GROUP)]
        )

    def _prepare_new_object(self, obj: Object, timestamp: str) -> Object:
        new = obj | {"metadata": obj["metadata"] | {"uid": self._new_uid(), "creationTimestamp": timestamp}}
        kind_rules = find_rules(obj["apiVersion"].rpartition("/")[0], obj["kind"])
        if kind_rules.has_status and "status" not in new:
            new["status"] = kind_rules.initial_status(new)
        return new

    def _build_replacement(self, value: Value, obj: Object, timestamp: str) -> Object | None:
        """What replaces the stored ``value`` of the default object ``obj``; None if it stays."""
        match obj["kind"]:
            case "ConfigMap":
                return merge_auth_config(to_encoded_object(value).decode(), obj["data"])
            case "ServiceCIDR":
                return add_second_ip_family(to_encoded_object(value).decode(), obj)
            case "ClusterRole" | "ClusterRoleBinding" | "Role" | "RoleBinding":
                stored = to_encoded_object(value).decode()
                return (
                    self._prepare_new_object(obj, timestamp)
                    if binds_another_role(stored, obj)
                    else reconcile_default_role(stored, obj)
                )
        return None

    def make_service_listener(self, config: ServerConfig) -> Callable[[str, object, object], None]:
        """Returns a Service listener that recreates a deleted ``default/kubernetes``, like kube-apiserver."""

        def on_service_changed(key: str, _before: object, after: object) -> None:
            if key == API_SERVICE and after is None:
                self._context.task(self._recreate_api_service(config), "the API's Service")

        return on_service_changed

    async def _recreate_api_service(self, config: ServerConfig) -> None:
        while True:
            await self._context.clock.sleep(RECONCILE_SECONDS)
            try:
                await self.ensure_objects(build_api_service(config))
                SERVICE_RECREATION.report_success()
                return
            except errors.StatusError as error:
                self._context.log.warning("default/kubernetes is missing", reason=str(error))
                SERVICE_RECREATION.report_failure(error)
