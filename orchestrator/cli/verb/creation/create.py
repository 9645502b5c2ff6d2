"""``podium create``: create objects from manifests or from arguments."""

import argparse

from orchestrator.cli.errors import CommandError
from orchestrator.cli.parsing import refuse_flags
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.selection import SelectedObject, add_selection_arguments, has_manifests
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.show.results import add_result_arguments
from orchestrator.cli.verb.creation import create_access, create_config, create_objects, create_token, create_workloads
from orchestrator.cli.verb.creation.job_from_cron_job import copy_job
from orchestrator.cli.verb.pairs import split_commas
from orchestrator.cli.verb.visiting import Result, visit_selection

KINDS_WITH_COMMAND = ("deployment", "job", "cronjob")
GENERATORS = {**create_workloads.GENERATORS, **create_config.GENERATORS, **create_access.GENERATORS}


def arguments(parser: argparse.ArgumentParser) -> None:
    add_selection_arguments(parser, "-l -f")
    add_common_arguments(parser)
    kinds = parser.add_subparsers(
        prog=parser.prog, dest="what", metavar="KIND", help="create one object from arguments"
    )
    for name, (declare, _) in GENERATORS.items():
        child = kinds.add_parser(name, allow_abbrev=False, aliases=ALIASES.get(name, ()), help=f"create one {name}")
        if declare:
            declare(child)
        child.add_argument("name", help="name of the new object")
        add_common_arguments(child)
    create_token.arguments(kinds.add_parser("token", allow_abbrev=False, help="print a token of a ServiceAccount"))


ALIASES = {
    "deployment": ("deploy",),
    "configmap": ("cm",),
    "namespace": ("ns",),
    "service": ("svc",),
    "serviceaccount": ("sa",),
    "cronjob": ("cj",),
    "poddisruptionbudget": ("pdb",),
    "priorityclass": ("pc",),
    "ingress": ("ing",),
}
_KIND_BY_ALIAS = {alias: name for name, aliases in ALIASES.items() for alias in aliases}


def add_common_arguments(parser: argparse.ArgumentParser) -> None:
    add_result_arguments(parser)
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    kind = _KIND_BY_ALIAS.get(options.what, options.what)
    if options.after and kind not in KINDS_WITH_COMMAND:
        raise CommandError(f"only {', '.join(KINDS_WITH_COMMAND)} take a command after --", code=2)
    if kind is None:
        if not has_manifests(options):
            raise CommandError(f"create what? -f FILE, or one of {', '.join(GENERATORS)}, token", code=2)
        return visit_selection(options, (), create_from_manifest, needs_match=True)
    refuse_flags(options, f"podium create {kind}", "--filename", "--kustomize", "--recursive", "-l")
    if not options.name:
        raise CommandError("resource name may not be empty")
    with CommandSession.from_options(options) as session:
        if kind == "token":
            return create_token.print_token(session, options)
        if kind in ("role", "clusterrole"):
            entries = split_commas(options.resource)
            options.resource = [create_access.qualify_resource(session.discovery, entry) for entry in entries]
        if kind == "job" and options.cron_job:
            return create_objects.create_and_print(session, [copy_job(session, options)], options)
        return create_objects.create_and_print(session, [GENERATORS[kind][1](options)], options)


def create_from_manifest(target: SelectedObject, options: argparse.Namespace) -> Result:
    from orchestrator.cli.remote.manifests import locate_errors

    assert target.manifest is not None
    with locate_errors(target.manifest):
        return create_objects.create_companion(target, target.manifest.object, options, "created")
