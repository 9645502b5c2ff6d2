"""APIServices: keeps one for each group version that the API server serves itself.

Those of the built-in groups exist from the start and are created again when they are deleted. Those of custom kinds
come and go with the definitions. APIServices that users create for servers of their own are left alone.
The entries of versions that are no longer served, after a start with other settings, are deleted.
The entry for ``metrics.k8s.io`` that earlier releases stored is deleted, so that metrics-server can be installed.
"""

from collections.abc import Iterable

from orchestrator.api.groups.apiregistration import (
    AUTOMANAGED,
    build_built_in_api_services,
    build_local_api_service,
)
from orchestrator.api.schema import Schema, load_schema
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.client import Client
from orchestrator.client.definitions import get_definition_summary
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import APISERVICES, CUSTOMRESOURCEDEFINITIONS
from orchestrator.client.protocol import ResponseDetail
from orchestrator.client.recorder import EventRecorder
from orchestrator.client.requests import create, delete
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, retry


def list_api_service_names(definition: View) -> Iterable[str]:
    """Index: the names of the APIServices of an established definition."""
    summary = get_definition_summary(definition)
    if "Established" not in summary.holds:
        return ()
    return [f"{version.name}.{summary.group}" for version in summary.versions if version.served]


def _is_managed(service: View) -> bool:
    """Whether the server keeps an APIService. A manifest that was applied over a built-in entry leaves the label."""
    label = service.labels.get(AUTOMANAGED)
    return label == "true" or (label == "onstart" and service.spec.get("service") is None)


BY_SERVICE = "served-as"


class ApiServiceController(Controller, kind=APISERVICES):
    def __init__(
        self, client: Client, informers: Informers, recorder: EventRecorder | None = None, schema: Schema | None = None
    ) -> None:
        super().__init__(client, informers, recorder)
        self._built_in_services = build_built_in_api_services(schema or load_schema())

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(APISERVICES, own_keys),
            WatchedKind(CUSTOMRESOURCEDEFINITIONS, self._keys_for_definition, {BY_SERVICE: list_api_service_names}),
        ]

    def _keys_for_definition(self, old: View | None, new: View | None) -> Iterable[str]:
        before, after = (set(list_api_service_names(view)) if view is not None else set() for view in (old, new))
        return before ^ after

    async def reconcile(self, key: str) -> Outcome:
        existing = self.cache(APISERVICES).get_key(key)
        if existing is not None and not _is_managed(existing):
            return DONE
        desired = self._build_desired_service(key)
        if (existing is None) is (desired is None):
            return DONE
        if desired is None:
            assert existing is not None
            request = delete(APISERVICES, key, revision=existing.revision)  # a user may have given it a Service since
        else:
            request = create(APISERVICES, desired, want=ResponseDetail.REVISION)
        failures = list_failed_writes(await self.write(key, APISERVICES, [request]))
        persistent = [
            message for _, reason, message in failures if reason not in ("AlreadyExists", "NotFound", "Conflict")
        ]
        return retry(persistent[0]) if persistent else DONE

    def _build_desired_service(self, name: str) -> Object | None:
        if self.cache(CUSTOMRESOURCEDEFINITIONS).count(BY_SERVICE, name):
            version, _, group = name.partition(".")
            return build_local_api_service(group, version)
        return self._built_in_services.get(name)
