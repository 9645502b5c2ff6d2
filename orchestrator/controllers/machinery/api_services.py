"""APIServices: keeps one for each group version that the API server serves itself.

Those of the built-in groups exist from the start and are created again when they are deleted. Those of custom kinds
come and go with the definitions. APIServices that users create for servers of their own are left alone.
The entry for ``metrics.k8s.io`` that earlier releases stored is deleted, so that metrics-server can be installed.
"""

from __future__ import annotations

from collections.abc import Iterable

from orchestrator.api.apiregistration import AUTOMANAGED, built_in_services, is_obsolete, local_service
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.definitions import definition_of
from orchestrator.client.kinds import APISERVICES, CUSTOMRESOURCEDEFINITIONS
from orchestrator.client.protocol import Want
from orchestrator.client.requests import create, delete
from orchestrator.client.view import View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched, own_keys
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, retry


def services_of(definition: View) -> Iterable[str]:
    """Index: the names of the APIServices of an established definition."""
    found = definition_of(definition)
    if "Established" not in found.holds:
        return ()
    return [f"{each.name}.{found.group}" for each in found.versions if each.served]


BY_SERVICE = "served-as"


class ApiServices(Controller, kind=APISERVICES):
    def watches(self) -> list[Watched]:
        return [
            Watched(APISERVICES, own_keys),
            Watched(CUSTOMRESOURCEDEFINITIONS, self._names, {BY_SERVICE: services_of}),
        ]

    def _names(self, old: View | None, new: View | None) -> Iterable[str]:
        before, after = (set(services_of(view)) if view is not None else set() for view in (old, new))
        return before ^ after

    async def reconcile(self, key: str) -> Outcome:
        held = self.cache(APISERVICES).get_key(key)
        if held is not None and held.labels.get(AUTOMANAGED) != "true" and not is_obsolete(held.labels, held.spec):
            return DONE
        wanted = self._wanted(key)
        if (held is None) is (wanted is None):
            return DONE
        if wanted is None:
            assert held is not None
            request = delete(APISERVICES, key, revision=held.revision)  # a user may have given it a Service since
        else:
            request = create(APISERVICES, wanted, want=Want.REVISION)
        refused = refusals(await self.write(key, APISERVICES, [request]))
        lasting = [message for _, reason, message in refused if reason not in ("AlreadyExists", "NotFound", "Conflict")]
        return retry(lasting[0]) if lasting else DONE

    def _wanted(self, name: str) -> Object | None:
        if self.cache(CUSTOMRESOURCEDEFINITIONS).count(BY_SERVICE, name):
            version, _, group = name.partition(".")
            return local_service(group, version)
        return built_in_services().get(name)
