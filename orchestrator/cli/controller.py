"""``podium controller``: run your own controllers against any cluster, in the foreground."""

import argparse
import asyncio
import contextlib
import importlib
import os
import sys
from pathlib import Path
from typing import Any

from orchestrator.cli.clusters.arguments import add_cluster_name_argument
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.impersonation import add_impersonation_arguments, apply_impersonation


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "controllers", nargs="+", metavar="MODULE:CLASS", help="a Controller class, such as certificates:Certificates"
    )
    parser.add_argument(
        "--kubeconfig", type=Path, help="kubeconfig of the cluster (default $KUBECONFIG or ~/.kube/config)"
    )
    parser.add_argument("--context", default="", help="a context of the kubeconfig")
    add_cluster_name_argument(parser)
    parser.add_argument("--lease", default="", metavar="NAMESPACE/NAME", help="reconcile only while holding this Lease")
    add_impersonation_arguments(parser)


def run(options: argparse.Namespace) -> int:
    from orchestrator.client.errors import KubeconfigError
    from orchestrator.client.kubeconfig import load_kubeconfig
    from orchestrator.controllers.framework.creation import select_arguments
    from orchestrator.controllers.framework.standalone import run_controllers

    classes = [_import_controller_class(reference) for reference in options.controllers]
    try:
        select_arguments(classes, {})
    except TypeError as error:
        raise CommandError(f"{error}; pass it to podium.run_controllers in a program of your own", code=2) from error
    try:
        access = load_kubeconfig(options.kubeconfig, context=options.context).resolve_credentials()
    except KubeconfigError as error:
        raise CommandError(str(error)) from error
    access = apply_impersonation(access, options)
    names = ", ".join(controller.__name__ for controller in classes)
    with contextlib.suppress(KeyboardInterrupt):
        print(f"running {names} against {access.server} · Ctrl-C stops it", flush=True)
        asyncio.run(run_controllers(*classes, access=access, lease=options.lease))
    return 0


def _import_controller_class(reference: str) -> Any:
    """Import the class of ``module:Class``. Modules in the current directory can be imported too."""
    from orchestrator.controllers.framework.controller import Controller

    module, _, name = reference.partition(":")
    if not name:
        raise CommandError(f"expected MODULE:CLASS, found {reference!r}", code=2)
    sys.path.insert(0, os.getcwd())
    try:
        controller = getattr(importlib.import_module(module), name)
    except (ImportError, AttributeError) as error:
        raise CommandError(f"{reference}: {error}", code=2) from error
    if not (isinstance(controller, type) and issubclass(controller, Controller)):
        raise CommandError(f"{reference}: expected a subclass of orchestrator.Controller, found {controller!r}", code=2)
    return controller
