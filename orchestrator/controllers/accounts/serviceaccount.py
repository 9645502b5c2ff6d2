"""ServiceAccount: every namespace that is not being deleted has the account ``default``."""

from collections.abc import Iterable

from orchestrator.client.kinds import NAMESPACES, SERVICEACCOUNTS
from orchestrator.client.protocol import ResponseDetail
from orchestrator.client.requests import create
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, retry

DEFAULT_ACCOUNT = "default"


class ServiceAccountController(Controller, kind=NAMESPACES):
    """Creates missing accounts; existing ones are not changed."""

    def watches(self) -> list[WatchedKind]:
        return [WatchedKind(NAMESPACES, own_keys), WatchedKind(SERVICEACCOUNTS, self._keys_for_account)]

    def _keys_for_account(self, old: View | None, new: View | None) -> Iterable[str]:
        return (old.namespace,) if old is not None and new is None and old.name == DEFAULT_ACCOUNT else ()

    async def reconcile(self, key: str) -> Outcome:
        namespace = self.cache(NAMESPACES).get_key(key)
        if namespace is None or namespace.deleting or self.cache(SERVICEACCOUNTS).get(key, DEFAULT_ACCOUNT) is not None:
            return DONE
        account = {
            "apiVersion": "v1",
            "kind": "ServiceAccount",
            "metadata": {"name": DEFAULT_ACCOUNT, "namespace": key},
        }
        failures = list_failed_writes(
            await self.write(key, SERVICEACCOUNTS, [create(SERVICEACCOUNTS, account, want=ResponseDetail.REVISION)])
        )
        persistent = [message for _, reason, message in failures if reason != "AlreadyExists"]
        return retry(persistent[0]) if persistent else DONE
