"""``podium auth``: who the server takes you for, and what you may do."""

from __future__ import annotations

import argparse
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.session import CommandSession

Object = dict[str, Any]
ALLOWED, DENIED = 0, 1


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("action", choices=("can-i", "whoami"))
    parser.add_argument("words", nargs="*", help="can-i delete pods · can-i get deploy/web · can-i get /metrics")
    parser.add_argument("--subresource", default="", help="such as log, exec or scale")
    parser.add_argument("-q", "--quiet", action="store_true", help="answer by the exit code alone: 0 yes, 1 no")
    sessions.add_cluster_arguments(parser, every_namespace=True)


def run(options: argparse.Namespace) -> int:
    with CommandSession.from_options(options) as session:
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


def build_review(group: str, kind: str) -> Object:
    return {"apiVersion": f"{group}/v1", "kind": kind, "metadata": {}}


def build_access_review_spec(session: CommandSession, verb: str, target: str, subresource: str) -> Object:
    """Build the spec of an access review. ``target`` is a type, an object such as deploy/web, or a path of the
    server."""
    if target.startswith("/"):
        return {"nonResourceAttributes": {"verb": verb, "path": target}}
    type_name, _, name = target.partition("/")
    attributes = {"verb": verb, "group": "*", "resource": "*", "subresource": subresource, "name": name}
    attributes["namespace"] = session.namespace
    if type_name != "*":
        resource = session.find_resource(type_name)
        attributes |= {"group": resource.group, "resource": resource.resource}
        if not resource.namespaced:
            attributes["namespace"] = ""
    return {"resourceAttributes": {key: value for key, value in attributes.items() if value}}
