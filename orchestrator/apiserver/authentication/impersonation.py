"""The permissions that a caller needs to impersonate a user. Pure.

The verb ``impersonate`` permits every request. Constrained impersonation (KEP-5284) needs two verbs instead:
``impersonate:MODE`` on the identity, and ``impersonate-on:MODE:VERB`` on the resource or path of the request.
"""

from collections.abc import Iterator
from typing import NamedTuple

import msgspec

from orchestrator.apimachinery.names import check_dns_label, check_dns_subdomain, check_label_key
from orchestrator.apiserver.authentication.authenticator import ACCOUNT_USER, ACCOUNTS, ANONYMOUS, AUTHENTICATED, NODES
from orchestrator.apiserver.authorization.authorizer import NODE_USER
from orchestrator.apiserver.authorization.rbac import SUPERUSERS, RequestAttributes
from orchestrator.apiserver.frontend_messages import Authenticate
from orchestrator.client.protocol import Identity

GROUP = "authentication.k8s.io"
NODE_NAME_KEY = "authentication.kubernetes.io/node-name"
UNAUTHENTICATED = "system:unauthenticated"


class Impersonation(NamedTuple):
    """A caller who has all ``permissions`` may act as ``identity``."""

    permissions: list[RequestAttributes]
    identity: Identity


def plan_unconstrained_impersonation(message: Authenticate) -> Impersonation:
    return Impersonation(_list_identity_permissions(message, "impersonate", ""), _build_identity(message))


def iter_constrained_impersonations(caller: Identity, message: Authenticate) -> Iterator[Impersonation]:
    """The modes that can permit ``message.action``. Nodes and ServiceAccounts are impersonated only by their names."""
    action, user = message.action, message.as_user
    if action is None:
        return

    def constrain(mode: str, permissions: list[RequestAttributes], identity: Identity) -> Impersonation:
        action_permission = msgspec.structs.replace(action, verb=f"impersonate-on:{mode}:{action.verb}")
        return Impersonation([action_permission, *permissions], identity)

    node, is_account = _parse_node_name(user), is_service_account(user)
    if (node or is_account) and (message.as_groups or message.as_uid or message.as_extra):
        return
    if node:
        node_identity = Identity(user, (NODES, AUTHENTICATED))
        is_associated = is_service_account(caller.user) and list(caller.extra.get(NODE_NAME_KEY, ())) == [node]
        for mode, name in (*([("associated-node", "*")] if is_associated else []), ("arbitrary-node", node)):
            permission = RequestAttributes(f"impersonate:{mode}", GROUP, "v1", "nodes", name=name)
            yield constrain(mode, [permission], node_identity)
    elif is_account or _has_permitted_user_info(message):
        mode = "serviceaccount" if is_account else "user-info"
        permissions = _list_identity_permissions(message, f"impersonate:{mode}", GROUP)
        yield constrain(mode, permissions, _build_identity(message))


def _build_identity(message: Authenticate) -> Identity:
    """The impersonated user, with the groups that authentication would add."""
    user, groups = message.as_user, tuple(message.as_groups)
    if not groups and is_service_account(user):
        groups = (ACCOUNTS, f"{ACCOUNTS}:{user.split(':')[2]}")
    implied_group = UNAUTHENTICATED if user == ANONYMOUS.user or UNAUTHENTICATED in groups else AUTHENTICATED
    if implied_group not in groups:
        groups += (implied_group,)
    return Identity(user, groups, message.as_uid, message.as_extra)


def is_service_account(user: str) -> bool:
    namespace, _, name = user.removeprefix(ACCOUNT_USER).partition(":")
    return user.startswith(ACCOUNT_USER) and not check_dns_label(namespace) and not check_dns_subdomain(name)


def _parse_node_name(user: str) -> str:
    name = user.removeprefix(NODE_USER)
    return name if user.startswith(NODE_USER) and not check_dns_subdomain(name) else ""


def _has_permitted_user_info(message: Authenticate) -> bool:
    """Whether the groups and extra values can be impersonated under constraints at all."""
    if "" in message.as_groups or SUPERUSERS in message.as_groups:
        return False
    return all("/" in key and not check_label_key(key) and all(values) for key, values in message.as_extra.items())


def _list_identity_permissions(message: Authenticate, verb: str, user_api_group: str) -> list[RequestAttributes]:
    """The permissions for the user, each group, each extra value and the uid."""
    user = message.as_user
    if is_service_account(user):
        _, _, namespace, name = user.split(":")
        permissions = [RequestAttributes(verb, user_api_group, "v1", "serviceaccounts", "", namespace, name)]
    else:
        permissions = [RequestAttributes(verb, user_api_group, "v1", "users", name=user)]
    permissions += [RequestAttributes(verb, user_api_group, "v1", "groups", name=group) for group in message.as_groups]
    for key, values in message.as_extra.items():
        permissions += [RequestAttributes(verb, GROUP, "v1", "userextras", key, name=value) for value in values]
    if message.as_uid:
        permissions.append(RequestAttributes(verb, GROUP, "v1", "uids", name=message.as_uid))
    return permissions
