"""The options ``--as``, ``--as-group`` and ``--as-uid``, with which a command acts as another user."""

import argparse

import msgspec

from orchestrator.cli.errors import CommandError
from orchestrator.client.kubeconfig import ClusterAccess


def add_impersonation_arguments(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument_group("impersonation").add_argument
    add("--as", dest="as_user", type=_parse_name, metavar="USER", help="send all requests as this user")
    add("--as-group", action="append", type=_parse_name, metavar="GROUP", help="a group of that user; repeatable")
    add("--as-uid", type=_parse_name, metavar="UID", help="the UID of that user")


def list_impersonation_headers(options: argparse.Namespace) -> list[tuple[str, str]]:
    values = [("User", getattr(options, "as_user", "")), ("Uid", getattr(options, "as_uid", ""))]
    values += [("Group", group) for group in getattr(options, "as_group", None) or ()]
    return [(f"Impersonate-{name}", value) for name, value in values if value]


def apply_impersonation(access: ClusterAccess, options: argparse.Namespace) -> ClusterAccess:
    """As in kubectl, each option replaces only its own field of the kubeconfig. Raises ``CommandError``."""
    headers = list_impersonation_headers(options)
    headers += [(name, value) for name, value in access.impersonation if name not in dict(headers)]
    if headers and "Impersonate-User" not in dict(headers):
        raise CommandError("impersonating a group, UID or extra needs a user: --as, or `as` in the kubeconfig", code=2)
    return msgspec.structs.replace(access, impersonation=tuple(headers))


def refuse_impersonation(options: argparse.Namespace, action: str) -> None:
    """Raise ``CommandError`` if the options ask for impersonation, which cannot apply to ``action``."""
    if list_impersonation_headers(options):
        raise CommandError(f"{action} does not use the API, so --as, --as-group and --as-uid do not apply", code=2)


def _parse_name(text: str) -> str:
    """An empty name, as from an unset shell variable, must not leave the command with the caller's own permissions."""
    if not text.strip() or not text.isprintable():
        raise argparse.ArgumentTypeError(f"expected a name, found {text!r}")
    return text
