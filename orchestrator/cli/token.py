"""``podium token``: the tokens by which other machines join the cluster.

A token is a Secret of the type ``bootstrap.kubernetes.io/token``, as kubeadm's. Creating the first one also creates the
permissions that joining nodes need.
"""

import argparse
import base64
import secrets
import string
import sys
from collections.abc import Iterable
from contextlib import suppress
from typing import Any
from urllib.parse import quote

import msgspec

from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apimachinery.timestamps import parse_time, rfc3339
from orchestrator.cli.errors import CommandError
from orchestrator.cli.joining_roles import build_joining_rbac_objects, build_member_rbac_objects
from orchestrator.cli.remote import session
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.durations import parse_time_span
from orchestrator.cli.remote.session import CommandSession
from orchestrator.client.nodes.joining import (
    CLUSTER_INFO_PATH,
    CONTROL_PLANE_GROUP,
    JOINING_GROUP,
    TOKEN_HASH_FIELD,
    TOKEN_PATTERN,
    ClusterInfo,
    compute_ca_hash,
    decode_secret_data,
    hash_secret,
)
from orchestrator.daemon.progress import format_duration
from orchestrator.terminal.table import format_table

Object = dict[str, Any]
ALPHABET = string.ascii_lowercase + string.digits
SECRET_TYPE = "bootstrap.kubernetes.io/token"
SECRETS_PATH = "/api/v1/namespaces/kube-system/secrets"
SECRET_NAME_PREFIX = "bootstrap-token-"
DAY = 86400.0
MEMBER_TOKEN_SECONDS = 7200.0
"""The default lifetime of a token that admits members. It is short, because such a token opens the whole cluster."""
SLICES_PATH = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"
SERVER_SLICES = {"labelSelector": "kubernetes.io/service-name=kubernetes"}


def arguments(parser: argparse.ArgumentParser) -> None:
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    create = actions.add_parser("create", help="create a token and print the command that joins with it")
    create.add_argument(
        "token", nargs="?", type=parse_token, help="six and sixteen characters: abcdef.0123456789abcdef"
    )
    create.add_argument(
        "--control-plane", action="store_true", help="the machine becomes a member, and gets all keys of the cluster"
    )
    create.add_argument(
        "--ttl", type=parse_time_span, metavar="TIME", help="default 24h, for a member 2h; 0 never ends it"
    )
    create.add_argument("--description", default="", metavar="TEXT", help="what the token is for")
    create.add_argument("-q", "--quiet", action="store_true", help="print the token alone")
    listing = actions.add_parser("list", help="list the tokens, without their secret half")
    delete = actions.add_parser("delete", help="delete a token: machines that have joined stay")
    delete.add_argument("ids", nargs="*", metavar="ID", help="a token or its first six characters")
    delete.add_argument("--all", action="store_true", help="delete every token")
    for action in (create, listing, delete):
        session.add_cluster_arguments(action)


def parse_token(text: str) -> str:
    if TOKEN_PATTERN.fullmatch(text) is None:
        raise argparse.ArgumentTypeError("expected six and sixteen of a-z0-9, as abcdef.0123456789abcdef")
    return text


def run(options: argparse.Namespace) -> int:
    with CommandSession.from_options(options) as api_session:
        return ACTIONS[options.action](api_session, options)


def create_token(api_session: CommandSession, options: argparse.Namespace) -> int:
    cluster = fetch_cluster_info(api_session)
    new_token = options.token or f"{generate_random_string(6)}.{generate_random_string(16)}"
    for path, obj in build_member_rbac_objects() if options.control_plane else build_joining_rbac_objects():
        create_if_absent(api_session, path, obj)
    default_ttl, group = (MEMBER_TOKEN_SECONDS, CONTROL_PLANE_GROUP) if options.control_plane else (DAY, JOINING_GROUP)
    ttl = default_ttl if options.ttl is None else options.ttl
    expires_at, is_hashed = api_session.now + ttl if ttl else None, options.control_plane and cluster.on_etcd
    secret = build_token_secret(new_token, expires_at, options.description, group, is_hashed=is_hashed)
    try:
        api_session.connection.request("POST", SECRETS_PATH, None, secret)
    except ApiError as error:
        if error.reason == "AlreadyExists":
            raise CommandError(f"podium token: there is a token {new_token[:6]} already") from error
        raise
    if options.quiet:
        print(new_token)
        return 0
    servers, role = (
        ",".join(list_server_urls(api_session, cluster)),
        " --control-plane" if options.control_plane else "",
    )
    print(f"podium join {servers}{role} --token {new_token} --ca-hash {compute_ca_hash(cluster.authority)}")
    if is_loopback_url(cluster.url):
        print(
            "note: this cluster listens on its own machine only; "
            "start it with `podium up --keep-options --listen 0.0.0.0:6443` for others to join",
            file=sys.stderr,
        )
    return 0


def list_server_urls(api_session: CommandSession, cluster: ClusterInfo) -> list[str]:
    """The URLs of the API servers that a joining machine can reach, beginning with the server that has answered."""
    access = api_session.connection.access
    urls = [access.server, *access.others] if access.others else []
    with suppress(ApiError):
        urls += [
            f"https://{format_url_host(address)}:{port['port']}"
            for endpoint_slice in api_session.connection.get(SLICES_PATH, SERVER_SLICES).get("items") or ()
            for port in endpoint_slice.get("ports") or ()
            for endpoint in endpoint_slice.get("endpoints") or ()
            for address in endpoint["addresses"]
        ]
    reachable = (url for url in urls if is_loopback_url(url) == is_loopback_url(cluster.url))
    return list(dict.fromkeys((cluster.url, *reachable)))


def fetch_cluster_info(api_session: CommandSession) -> ClusterInfo:
    server = api_session.connection.access.server
    try:
        return msgspec.convert(api_session.connection.get(CLUSTER_INFO_PATH), ClusterInfo)
    except (ApiError, msgspec.ValidationError) as error:
        raise CommandError(f"podium token: {server} is no Podium that other machines can join") from error


def is_loopback_url(url: str) -> bool:
    return url.startswith(("https://127.", "https://[::1]", "https://localhost"))


def generate_random_string(length: int) -> str:
    return "".join(secrets.choice(ALPHABET) for _ in range(length))


def build_token_secret(
    bootstrap_token: str,
    expires_at: float | None,
    description: str,
    group: str = JOINING_GROUP,
    *,
    is_hashed: bool = False,
) -> Object:
    """The Secret of a token."""
    name, _, token_secret = bootstrap_token.partition(".")
    fields = {
        "token-id": name,
        **({TOKEN_HASH_FIELD: hash_secret(token_secret)} if is_hashed else {"token-secret": token_secret}),
        "usage-bootstrap-authentication": "true",
        "auth-extra-groups": group,
        "expiration": "" if expires_at is None else rfc3339(expires_at),
        "description": description,
    }
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "type": SECRET_TYPE,
        "metadata": {"name": f"{SECRET_NAME_PREFIX}{name}", "namespace": "kube-system"},
        "data": {key: base64.b64encode(value.encode()).decode() for key, value in fields.items() if value},
    }


def create_if_absent(api_session: CommandSession, path: str, obj: Object) -> None:
    """Create an object unless there is one of this name, which its owner may have changed."""
    try:
        api_session.connection.request("POST", path, None, obj)
    except ApiError as error:
        if error.reason != "AlreadyExists":
            raise


def fetch_token_secrets(api_session: CommandSession) -> list[Object]:
    return api_session.connection.get(SECRETS_PATH, {"fieldSelector": f"type={SECRET_TYPE}"}).get("items") or []


def list_tokens(api_session: CommandSession, options: argparse.Namespace) -> int:
    token_secrets = fetch_token_secrets(api_session)
    if not token_secrets:
        print("there are no tokens; `podium token create` makes one")
        return 0
    print(
        "\n".join(
            format_table(
                [
                    ("ID", "ENDS", "DESCRIPTION"),
                    *build_token_rows(map(decode_secret_data, token_secrets), api_session.now),
                ]
            )
        )
    )
    return 0


def build_token_rows(tokens: Iterable[dict[str, str]], now: float) -> list[tuple[str, str, str]]:
    return [(data.get("token-id", ""), format_expiry(data, now), data.get("description", "")) for data in tokens]


def format_expiry(data: dict[str, str], now: float) -> str:
    if not data.get("expiration"):
        return "never"
    remaining = parse_time(data["expiration"]) - now
    return f"in {format_duration(remaining)}" if remaining > 0 else "has ended"


def delete_tokens(api_session: CommandSession, options: argparse.Namespace) -> int:
    if options.all == bool(options.ids):
        raise CommandError("podium token delete: expected either the IDs of tokens or --all", code=2)
    names = [secret["metadata"]["name"] for secret in fetch_token_secrets(api_session)] if options.all else []
    ids = [name.removeprefix(SECRET_NAME_PREFIX) for name in names if name.startswith(SECRET_NAME_PREFIX)]
    if options.all and not ids:
        print("there are no tokens")
    for token_id in options.ids or ids:
        name = token_id.partition(".")[0]
        try:
            api_session.connection.request("DELETE", f"{SECRETS_PATH}/{SECRET_NAME_PREFIX}{quote(name, safe='')}")
        except ApiError as error:
            if error.reason == "NotFound":
                raise CommandError(f"podium token: there is no token {name}; `podium token list` shows them") from error
            raise
        print(f"token {name} deleted")
    return 0


ACTIONS = {"create": create_token, "list": list_tokens, "delete": delete_tokens}
