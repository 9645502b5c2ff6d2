"""Evaluates the access checks of CEL expressions (``authorizer``)."""

from orchestrator.api.admission.expressions import AccessDecider
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.authorization.authorizer import Authorizer, parse_field_terms, restrict_to_selectors
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.authorization.write_checks import decide_during_write
from orchestrator.apiserver.writes.write import Write
from orchestrator.client.protocol import Identity

FIELDS = ("verb", "group", "version", "resource", "subresource", "namespace", "name", "path")


def make_access_checker(authorizer: Authorizer, write: Write) -> AccessDecider:
    """Returns a function that authorizes an access check for the user of the write, or for the service account that the
    check names. The function raises ``DecisionPending``."""

    def decide(access_check: Object) -> str | None:
        account = access_check.get("serviceAccount")
        identity = _build_account_identity(account) if account else write.call.identity
        attributes = RequestAttributes(**{name: access_check.get(name, "") for name in FIELDS})
        terms = parse_field_terms(access_check.get("fieldSelector", ""))
        attributes = restrict_to_selectors(attributes, terms, access_check.get("labelSelector", ""))
        return decide_during_write(authorizer, write, identity, attributes)

    return decide


def _build_account_identity(account: str) -> Identity:
    namespace = account.partition(":")[0]
    groups = ("system:serviceaccounts", f"system:serviceaccounts:{namespace}")
    return Identity(f"system:serviceaccount:{account}", groups, remote=True)
