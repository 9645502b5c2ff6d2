"""``podium create`` for ServiceAccounts, Roles, ClusterRoles and their bindings."""

import argparse
from collections.abc import Sequence
from typing import Any

from orchestrator.cli.errors import CommandError, print_error
from orchestrator.cli.parsing import refuse_flags
from orchestrator.cli.remote.discovery import Discovery
from orchestrator.cli.verb import pairs
from orchestrator.cli.verb.creation.create_workloads import ObjectGenerator
from orchestrator.cli.verb.pairs import split_commas

Object = dict[str, Any]
RBAC = "rbac.authorization.k8s.io"
UNSERVED_RESOURCES = frozenset(("*", "users", "groups", "uids", "userextras", "signers"))
"""Names that are valid in rules, although discovery does not list them."""


def build_service_account(options: argparse.Namespace) -> Object:
    return {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": options.name}}


def add_role_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--verb", action="append", default=[], metavar="VERB,...", help="the allowed verbs, such as get,list"
    )
    parser.add_argument(
        "--resource",
        action="append",
        default=[],
        metavar="RESOURCE[.GROUP][/SUB],...",
        help="the resources, such as pods,deploy/scale",
    )
    parser.add_argument(
        "--resource-name", action="append", default=[], metavar="NAME", help="only objects of this name; repeatable"
    )


def add_cluster_role_arguments(parser: argparse.ArgumentParser) -> None:
    add_role_arguments(parser)
    parser.add_argument("--non-resource-url", action="append", default=[], metavar="PATH,...", help="such as /metrics")
    parser.add_argument(
        "--aggregation-rule",
        default="",
        metavar="KEY=VALUE,...",
        help="take the rules of ClusterRoles with these labels",
    )


def qualify_resource(discovery: Discovery, entry: str) -> str:
    """Turn ``deploy/scale`` into ``deployments.apps/scale``, because rules match only plural names and exact groups.

    An unknown resource stays as typed, with a warning: its definition may be installed later.
    """
    name, slash, subresource = entry.partition("/")
    if name.partition(".")[0] in UNSERVED_RESOURCES or name.endswith(".*"):
        return entry
    try:
        resource = discovery.find_resource(name)
    except CommandError as error:
        print_error(f"warning: the rule has {name!r} as typed, and may match nothing: {error}")
        return entry
    return f"{resource.resource}.{resource.group}{slash}{subresource}"


def build_rules(options: argparse.Namespace, paths: Sequence[str] = ()) -> list[Object]:
    """The rules of a role, one per API group, and one for ``paths`` of the server."""
    if not options.verb or not (options.resource or paths):
        raise CommandError("give --verb and --resource", code=2)
    groups: dict[str, list[str]] = {}
    for entry in split_commas(options.resource):
        name, slash, sub = entry.partition("/")
        plural, _, group = name.partition(".")
        groups.setdefault(group, []).append(plural + slash + sub)
    names = {"resourceNames": list(options.resource_name)} if options.resource_name else {}
    verbs = split_commas(options.verb)
    resource_rules = [
        {"apiGroups": [group], "resources": resources, "verbs": verbs, **names} for group, resources in groups.items()
    ]
    return [*resource_rules, *([{"nonResourceURLs": split_commas(paths), "verbs": verbs}] if paths else [])]


def build_role(options: argparse.Namespace) -> Object:
    return {
        "apiVersion": f"{RBAC}/v1",
        "kind": "Role",
        "metadata": {"name": options.name},
        "rules": build_rules(options),
    }


def build_cluster_role(options: argparse.Namespace) -> Object:
    manifest: Object = {"apiVersion": f"{RBAC}/v1", "kind": "ClusterRole", "metadata": {"name": options.name}}
    if options.aggregation_rule:
        refuse_flags(options, "--aggregation-rule", "--verb", "--resource", "--resource-name", "--non-resource-url")
        selector = {"matchLabels": pairs.parse_pairs(options.aggregation_rule.split(","))}
        return {**manifest, "aggregationRule": {"clusterRoleSelectors": [selector]}}
    return {**manifest, "rules": build_rules(options, options.non_resource_url)}


def add_binding_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--role", default="", help="grant this Role")
    parser.add_argument("--clusterrole", default="", help="grant this ClusterRole")
    parser.add_argument("--user", action="append", default=[], help="to this user; repeatable")
    parser.add_argument("--group", action="append", default=[], help="to this group; repeatable")
    parser.add_argument(
        "--serviceaccount",
        action="append",
        default=[],
        metavar="NAMESPACE:NAME",
        help="to this ServiceAccount; repeatable",
    )


def build_role_binding(options: argparse.Namespace) -> Object:
    if bool(options.role) == bool(options.clusterrole):
        raise CommandError("give --role or --clusterrole", code=2)
    reference = {
        "apiGroup": RBAC,
        "kind": "Role" if options.role else "ClusterRole",
        "name": options.role or options.clusterrole,
    }
    return {
        "apiVersion": f"{RBAC}/v1",
        "kind": "RoleBinding",
        "metadata": {"name": options.name},
        "roleRef": reference,
        "subjects": build_subjects(options),
    }


def build_cluster_role_binding(options: argparse.Namespace) -> Object:
    if options.role:
        raise CommandError("a ClusterRoleBinding takes --clusterrole", code=2)
    return {**build_role_binding(options), "kind": "ClusterRoleBinding"}


def build_subjects(options: argparse.Namespace) -> list[Object]:
    entries: list[Object] = [{"apiGroup": RBAC, "kind": "User", "name": name} for name in options.user]
    entries += [{"apiGroup": RBAC, "kind": "Group", "name": name} for name in options.group]
    for reference in options.serviceaccount:
        namespace, colon, name = reference.partition(":")
        if not colon or not name:
            raise CommandError(f"--serviceaccount: expected NAMESPACE:NAME, found {reference!r}", code=2)
        entries.append({"kind": "ServiceAccount", "name": name, "namespace": namespace})
    return entries


GENERATORS: dict[str, ObjectGenerator] = {
    "serviceaccount": (None, build_service_account),
    "role": (add_role_arguments, build_role),
    "clusterrole": (add_cluster_role_arguments, build_cluster_role),
    "rolebinding": (add_binding_arguments, build_role_binding),
    "clusterrolebinding": (add_binding_arguments, build_cluster_role_binding),
}
