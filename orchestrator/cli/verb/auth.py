"""``podium auth``: who the server takes you for, and what you may do."""

from __future__ import annotations

import argparse
from typing import Any

from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.session import Session
from orchestrator.cli.terminal import CommandError

Object = dict[str, Any]
ALLOWED, DENIED = 0, 1


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("action", choices=("can-i", "whoami"))
    parser.add_argument("words", nargs="*", help="can-i delete pods · can-i get deploy/web · can-i get /metrics")
    parser.add_argument("--subresource", default="", help="such as log, exec or scale")
    parser.add_argument("-q", "--quiet", action="store_true", help="answer by the exit code alone: 0 yes, 1 no")
    sessions.arguments(parser, every_namespace=True)


def run(options: argparse.Namespace) -> int:
    with Session.begin(options) as session:
        return whoami(session) if options.action == "whoami" else can_i(session, options)


def whoami(session: Session) -> int:
    made = session.create(session.find("selfsubjectreviews"), review("authentication.k8s.io", "SelfSubjectReview"))
    user = made["status"]["userInfo"]
    print(f"{user['username']}  groups {', '.join(user.get('groups') or ('none',))}")
    return 0


def can_i(session: Session, options: argparse.Namespace) -> int:
    if len(options.words) != 2:
        raise CommandError("expected a verb and a resource, such as: podium auth can-i delete pods", code=2)
    body = review("authorization.k8s.io", "SelfSubjectAccessReview")
    verb, what = options.words
    body["spec"] = asked(session, verb, what, options.subresource)
    status = session.create(session.find("selfsubjectaccessreviews"), body)["status"]
    allowed = bool(status.get("allowed"))
    if not options.quiet:
        reason = status.get("reason") or status.get("evaluationError")
        print("yes" if allowed else f"no: {reason}" if reason else "no")
    return ALLOWED if allowed else DENIED


def review(group: str, kind: str) -> Object:
    return {"apiVersion": f"{group}/v1", "kind": kind, "metadata": {}}


def asked(session: Session, verb: str, what: str, subresource: str) -> Object:
    """The spec of an access review. ``what`` is a type, an object such as deploy/web, or a path of the server."""
    if what.startswith("/"):
        return {"nonResourceAttributes": {"verb": verb, "path": what}}
    word, _, name = what.partition("/")
    attributes = {"verb": verb, "group": "*", "resource": "*", "subresource": subresource, "name": name}
    attributes["namespace"] = session.namespace
    if word != "*":
        resource = session.find(word)
        attributes |= {"group": resource.group, "resource": resource.resource}
        if not resource.namespaced:
            attributes["namespace"] = ""
    return {"resourceAttributes": {key: value for key, value in attributes.items() if value}}
