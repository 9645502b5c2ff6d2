"""Builds RBAC rules, and the requests that they apply to."""

from typing import Any

from orchestrator.apiserver.authorization.authorizer import add_selectors
from orchestrator.apiserver.authorization.rbac import RequestAttributes


def rule(verbs: str, groups: str, resources: str, *names: str) -> dict[str, Any]:
    fields: dict[str, Any] = {"verbs": verbs.split(), "apiGroups": groups.split(","), "resources": resources.split()}
    return fields | ({"resourceNames": list(names)} if names else {})


def parse_request(text):
    """Parse ``VERB /PATH`` or ``VERB RESOURCE[.GROUP][/SUBRESOURCE] [[NAMESPACE/]NAME][?FIELD_SELECTOR]``."""
    text, _, selector = text.partition("?")
    verb, target, title = [*text.split(), ""][:3]
    if target.startswith("/"):
        return RequestAttributes(verb, path=target)
    target, _, subresource = target.partition("/")
    resource, _, group = target.partition(".")
    namespace, _, name = title.rpartition("/")
    return add_selectors(RequestAttributes(verb, group, "v1", resource, subresource, namespace, name), selector, "")
