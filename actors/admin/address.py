"""Turns the store on the command line into an object. No message repeats the address, which may have a password."""

import os
import re
import ssl
from typing import Any
from urllib.parse import parse_qsl, quote, unquote, urlencode

from actors.admin.errors import CommandFailed
from actors.durable.sqlite import SqliteStore

LEASE_SECONDS = 30
"""If a command is killed, its claims last this long. A call of the store may take a quarter of it."""
FORMS = "the path of an SQLite file, postgresql://USER@HOST/DATABASE?schema=SCHEMA, or etcd://HOST:PORT/PREFIX"

_HOST = re.compile(r"(?:\[[^]]*\]|[^:]*)(?::\d{1,5})?")


class _SqliteFile(SqliteStore):
    _in_use_remedy = "stop that program, or let it call System.back_up and read the copy"


def parse_address(address: str) -> Any:
    """An ``SqliteStore``, a ``PostgresStore`` or an ``EtcdStore`` that is not open yet."""
    scheme, separator, rest = address.partition("://")
    if not separator:
        if not address:
            raise CommandFailed(f"expected {FORMS}, found an empty argument")
        return _SqliteFile(os.path.abspath(address))  # SQLite gives names such as ":memory:" another meaning.
    try:
        if scheme in ("postgres", "postgresql"):
            return _parse_postgres(address)
        if scheme in ("etcd", "etcds"):
            return _parse_etcd(rest, is_secure=scheme == "etcds")
    except ModuleNotFoundError as error:
        extra = "etcd" if scheme.startswith("etcd") else "postgres"
        raise CommandFailed(f"this store needs the package {error.name}: install the extra {extra!r}") from error
    except (ValueError, OSError) as error:
        raise CommandFailed(f"the address of the store is not valid: {error}") from error
    raise CommandFailed(f"expected {FORMS}, found {scheme}://")


def _parse_postgres(address: str) -> Any:
    from actors.durable.postgres import PostgresStore  # asyncpg is optional

    url, _, query_text = address.partition("?")
    _check_hosts(url.partition("://")[2].partition("/")[0].rpartition("@")[2])
    query = dict(parse_qsl(query_text))
    schema = query.pop("schema", "actors")
    attributes = query.pop("target_session_attrs", "primary")  # The default would refuse a role that may only read.
    url = f"{url}?{urlencode(query)}" if query else url
    store = PostgresStore(url, schema, lease_seconds=LEASE_SECONDS, target_session_attrs=attributes)
    store.session("")  # This parses the options of the URL.
    return store


def _check_hosts(hosts: str) -> None:
    if not all(map(_HOST.fullmatch, hosts.split(","))):
        raise ValueError("expected HOST or HOST:PORT; percent-encode the special characters of a password")


def _parse_etcd(address: str, *, is_secure: bool) -> Any:
    from actors.durable.etcd import EtcdStore  # aiohttp is optional

    location, _, query_text = address.partition("?")
    user, _, location = location.rpartition("@")
    hosts, _, prefix = location.partition("/")
    _check_hosts(hosts)
    if user and ":" not in user:
        user += ":" + quote(os.environ.get("ETCDCTL_PASSWORD", ""), safe="")
    files = dict(parse_qsl(query_text))
    if not hosts or files.keys() - ({"cacert", "cert", "key"} if is_secure else set()):
        raise ValueError("expected etcd://HOST:PORT/PREFIX, or etcds://HOST:PORT/PREFIX?cacert=FILE&cert=FILE&key=FILE")
    start = ("https://" if is_secure else "http://") + (user and f"{user}@")
    endpoints = [start + host for host in hosts.split(",")]
    tls = _create_tls_context(files) if files else None
    return EtcdStore(endpoints, unquote(prefix) or "actors", lease_seconds=LEASE_SECONDS, tls=tls)


def _create_tls_context(files: dict[str, str]) -> ssl.SSLContext:
    from actors.durable.etcd_client import create_tls_context  # aiohttp is optional

    if missing := [path for path in files.values() if not os.path.isfile(path)]:
        raise ValueError(f"there is no file {missing[0]}")
    context = create_tls_context(files.get("cacert"))
    if "cert" in files:
        context.load_cert_chain(files["cert"], files.get("key"))
    return context
