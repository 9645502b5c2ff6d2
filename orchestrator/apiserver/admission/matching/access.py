"""Answers the access checks of CEL expressions (``authorizer``)."""

from __future__ import annotations

from orchestrator.api.admission_terms import Decide
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.authorizer import Authorizer
from orchestrator.apiserver.rbac import Attributes
from orchestrator.apiserver.writes.write import Write
from orchestrator.client.protocol import Identity

FIELDS = ("verb", "group", "version", "resource", "subresource", "namespace", "name", "path")


def decider(authorizer: Authorizer, write: Write) -> Decide:
    """Returns a function that authorizes an access check for the user of the write, or for the service account that the
    check names."""

    def decide(asked: Object) -> str | None:
        account = asked.get("serviceAccount")
        who = _service_account(account) if account else write.call.identity
        return authorizer.allows(who, Attributes(**{name: asked.get(name, "") for name in FIELDS}))

    return decide


def _service_account(account: str) -> Identity:
    namespace = account.partition(":")[0]
    groups = ("system:serviceaccounts", f"system:serviceaccounts:{namespace}", "system:authenticated")
    return Identity(f"system:serviceaccount:{account}", groups)
