"""``podium certificate``: check the certificates in a data directory, and rotate certificates and keys.

The command works on the files, so the cluster may run or be stopped. A running daemon adopts changed files within
seconds, and passes rotated keys on to the members on other machines.

Modules: ``check``, ``rotate`` and ``folders`` (finds the key directories).
"""

import argparse
from pathlib import Path

from orchestrator.cli.clusters.arguments import add_data_dir_arguments
from orchestrator.cli.container.detection import require_local_files
from orchestrator.cli.errors import CommandError
from orchestrator.daemon import datadir
from orchestrator.pki.errors import PkiError


def arguments(parser: argparse.ArgumentParser) -> None:
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    check = actions.add_parser("check", help="list the certificates; the exit code is 1 if one is unusable")
    check.add_argument("-o", "--output", choices=("json",), default="", help="print JSON instead of text")
    rotate = actions.add_parser("rotate", help="renew the certificates, or rotate the authority or the token key")
    rotate.add_argument(
        "target",
        nargs="?",
        choices=("certificates", "authority", "service-account"),
        default="certificates",
        help="what to rotate (default: certificates)",
    )
    rotate.add_argument("--certificate", type=Path, metavar="FILE", help="your own authority, followed by its issuers")
    rotate.add_argument("--key", type=Path, metavar="FILE", help="the key of your authority, or your own token key")
    rotate.add_argument("--finish", action="store_true", help="end the overlap: stop trusting the old key")
    rotate.add_argument("--force", action="store_true", help="finish even if that locks out nodes, members or pods")
    for action in (check, rotate):
        add_data_dir_arguments(action, default=datadir.default_data_dir())


def run(options: argparse.Namespace) -> int:
    require_local_files("certificate", options.data_dir)
    contents = datadir.inspect_data_dir(options.data_dir)
    try:
        if options.action == "check":
            from orchestrator.cli.certificate.check import check_certificates

            return check_certificates(contents, as_json=options.output == "json")
        from orchestrator.cli.certificate.rotate import rotate_keys

        return rotate_keys(contents, options)
    except PkiError as error:
        raise CommandError(f"podium certificate: {error}") from error
    except OSError as error:
        raise CommandError(f"podium certificate: {error.filename or contents.path}: {error.strerror}") from error
