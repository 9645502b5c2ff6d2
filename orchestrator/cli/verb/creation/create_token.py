"""``podium create token``: request a token of a ServiceAccount, and print it."""

import argparse
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.parsing import refuse_flags
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.durations import parse_time_span
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.show import output
from orchestrator.cli.show.results import ResultPrinter


def arguments(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument
    add("name", help="name of the ServiceAccount")
    add("--audience", action="append", default=[], help="who accepts the token; repeatable (default: the API server)")
    add("--duration", type=parse_time_span, default=0.0, help="lifetime, such as 10m (default: the server's)")
    add("--bound-object-kind", choices=("Node", "Pod", "Secret"), help="the token ends with an object of this kind")
    add("--bound-object-name", default="", metavar="NAME", help="name of that object")
    add("--bound-object-uid", default="", metavar="UID", help="UID of that object")
    output.add_output_arguments(parser)
    sessions.add_cluster_arguments(parser)


def print_token(session: CommandSession, options: argparse.Namespace) -> int:
    refuse_flags(options, "podium create token", "--dry-run")
    printer, resource = ResultPrinter(options), session.find_resource("serviceaccounts")
    request = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": build_spec(options)}
    path = resource.build_path(session.own_namespace, options.name, "token")
    response = session.connection.request("POST", path, None, request)[1]
    if options.output:
        printer.print(resource, response, "")
    else:
        print(response["status"]["token"])
    return 0


def build_spec(options: argparse.Namespace) -> dict[str, Any]:
    if "" in options.audience:
        raise CommandError("--audience may not be empty", code=2)
    spec: dict[str, Any] = {"audiences": options.audience}
    if options.duration:
        spec["expirationSeconds"] = int(options.duration)
    kind, name, uid = options.bound_object_kind, options.bound_object_name, options.bound_object_uid
    if kind or name or uid:
        if not (kind and name):
            raise CommandError("a bound object needs --bound-object-kind and --bound-object-name", code=2)
        spec["boundObjectRef"] = {"apiVersion": "v1", "kind": kind, "name": name, "uid": uid}
    return spec
