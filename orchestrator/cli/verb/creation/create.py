"""``podium create``: create objects from manifests or from arguments."""

from __future__ import annotations

import argparse

from orchestrator.cli.errors import CommandError, print_error
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.verb.creation import create_access, create_config, create_objects, create_workloads

GENERATORS = {**create_workloads.GENERATORS, **create_config.GENERATORS, **create_access.GENERATORS}


def arguments(parser: argparse.ArgumentParser) -> None:
    sessions.add_manifest_arguments(parser)
    add_common_arguments(parser)
    kinds = parser.add_subparsers(dest="what", metavar="KIND", help=" · ".join(GENERATORS))
    for name, (declare, _) in GENERATORS.items():
        child = kinds.add_parser(name, allow_abbrev=False, aliases=ALIASES.get(name, ()))
        declare(child)
        add_common_arguments(child)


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
    create_objects.add_creation_arguments(parser)
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    if options.filename or options.kustomize:
        return create_from_manifests(options)
    if options.what is None:
        raise CommandError(f"create what? -f FILE, or one of {', '.join(GENERATORS)}", code=2)
    _, generate = GENERATORS[_KIND_BY_ALIAS.get(options.what, options.what)]
    with CommandSession.from_options(options) as session:
        if options.what in ("role", "clusterrole"):
            entries = create_access.split_commas(options.resource)
            options.resource = [create_access.qualify_resource(session.discovery, entry) for entry in entries]
        return create_objects.create_and_print(session, [generate(options)], options)


def create_from_manifests(options: argparse.Namespace) -> int:
    from orchestrator.api.files.refusals import explain_refusal
    from orchestrator.cli.remote import manifests

    code = 0
    with CommandSession.from_options(options) as session:
        for manifest in manifests.read_selected_manifests(options):
            try:
                create_objects.create_and_print(session, [manifest.object], options)
            except CommandError as error:
                code = print_error(explain_refusal(manifest, error))
    return code
