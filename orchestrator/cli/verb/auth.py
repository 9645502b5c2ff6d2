"""``podium auth``: who the server takes you for, and what you may do."""

import argparse
import sys
from itertools import product
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.session import CommandSession
from orchestrator.terminal.table import format_table

Object = dict[str, Any]
ALLOWED, DENIED = 0, 1
RULE_COLUMNS = ("Resources", "Non-Resource URLs", "Resource Names", "Verbs")


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("action", choices=("can-i", "whoami"), help="ask about a permission, or show your identity")
    parser.add_argument("words", nargs="*", help="can-i delete pods · can-i get deploy/web · can-i get /metrics")
    parser.add_argument("--subresource", default="", help="such as log, exec or scale")
    parser.add_argument("-q", "--quiet", action="store_true", help="answer by the exit code alone: 0 yes, 1 no")
    parser.add_argument("--list", action="store_true", help="can-i: list everything that you may do in the namespace")
    parser.add_argument("--no-headers", action="store_true", help="with --list: omit the header row")
    sessions.add_cluster_arguments(parser, every_namespace=True)


def run(options: argparse.Namespace) -> int:
    asks_one_question = options.action == "whoami" or options.words or options.subresource or options.quiet
    if options.list and (asks_one_question or options.all_namespaces):
        raise CommandError("--list goes with can-i, and takes no verb, resource, --subresource, --quiet or -A", code=2)
    if options.no_headers and not options.list:
        raise CommandError("--no-headers needs --list", code=2)
    if options.action == "whoami" and (options.words or options.subresource or options.quiet):
        raise CommandError("podium auth whoami takes no verb, resource, --subresource or --quiet", code=2)
    with CommandSession.from_options(options) as session:
        if options.list:
            return print_rules(session, options)
        return print_identity(session) if options.action == "whoami" else check_access(session, options)


def print_identity(session: CommandSession) -> int:
    result = session.create(
        session.find_resource("selfsubjectreviews"), build_review("authentication.k8s.io", "SelfSubjectReview")
    )
    user = result["status"]["userInfo"]
    print(f"{user['username']}  groups {', '.join(user.get('groups') or ('none',))}")
    return 0


def check_access(session: CommandSession, options: argparse.Namespace) -> int:
    if len(options.words) != 2:
        raise CommandError("expected a verb and a resource, such as: podium auth can-i delete pods", code=2)
    body = build_review("authorization.k8s.io", "SelfSubjectAccessReview")
    verb, target = options.words
    body["spec"] = build_access_review_spec(session, verb, target, options.subresource)
    status = session.create(session.find_resource("selfsubjectaccessreviews"), body)["status"]
    allowed = bool(status.get("allowed"))
    if not options.quiet:
        reason = status.get("reason") or status.get("evaluationError")
        print("yes" if allowed else f"no: {reason}" if reason else "no")
    return ALLOWED if allowed else DENIED


def print_rules(session: CommandSession, options: argparse.Namespace) -> int:
    body = build_review("authorization.k8s.io", "SelfSubjectRulesReview") | {"spec": {"namespace": session.namespace}}
    status = session.create(session.find_resource("selfsubjectrulesreviews"), body)["status"]
    if status.get("incomplete"):
        reason = status.get("evaluationError") or "an authorizer cannot list its rules"
        print(f"warning: the list may be incomplete: {reason}", file=sys.stderr)
    for line in format_table([*([] if options.no_headers else [RULE_COLUMNS]), *list_rule_rows(status)]):
        print(line)
    return 0


def list_rule_rows(status: Object) -> list[tuple[str, ...]]:
    """kubectl's rows for a rules review: one for each resource and name, and one for each path and verb."""
    verbs_by_target: dict[tuple[str, str, str], list[str]] = {}
    for rule in status.get("resourceRules") or ():
        names = rule.get("resourceNames") or [""]
        for target in product(rule.get("apiGroups") or (), rule.get("resources") or (), names):
            verbs_by_target.setdefault(target, []).extend(rule["verbs"])
    entries = [(" ".join(dict.fromkeys(verbs)), *target, "") for target, verbs in verbs_by_target.items()]
    for rule in status.get("nonResourceRules") or ():
        entries += [
            (verb, "", "", "", path) for verb, path in product(rule["verbs"], rule.get("nonResourceURLs") or ())
        ]
    entries.sort(key=lambda entry: [f"[{field}]" for field in entry])  # The brackets affect kubectl's order.
    rows: list[tuple[str, ...]] = []
    for verb_list, group, resource, name, path in entries:
        plural, slash, subresource = resource.partition("/")
        qualified = f"{plural}.{group}{slash}{subresource}" if group else resource
        rows.append((qualified, f"[{path}]", f"[{name}]", f"[{verb_list}]"))
    return rows


def build_review(group: str, kind: str) -> Object:
    return {"apiVersion": f"{group}/v1", "kind": kind, "metadata": {}}


def build_access_review_spec(session: CommandSession, verb: str, target: str, subresource: str) -> Object:
    """Build the spec of an access review. ``target`` is a type, an object such as deploy/web, or a path of the
    server."""
    if target.startswith("/"):
        if subresource:
            raise CommandError("a path has no --subresource", code=2)
        return {"nonResourceAttributes": {"verb": verb, "path": target}}
    type_name, _, name = target.partition("/")
    attributes = {"verb": verb, "group": "*", "resource": "*", "subresource": subresource, "name": name}
    attributes["namespace"] = session.namespace
    if type_name != "*":
        resource = session.find_resource(type_name)
        attributes |= {"group": resource.group, "resource": resource.resource}
        if not resource.namespaced:  # The RoleBindings of a namespace also apply to the Namespace itself.
            attributes["namespace"] = name if (resource.group, resource.resource) == ("", "namespaces") else ""
    return {"resourceAttributes": {key: value for key, value in attributes.items() if value}}
