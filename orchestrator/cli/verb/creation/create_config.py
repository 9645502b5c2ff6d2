"""``podium create`` for Namespaces, ConfigMaps, Secrets, quotas, disruption budgets and PriorityClasses."""

import argparse
import json
import os
import re
from base64 import b64encode
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from orchestrator.cli.errors import CommandError, NeedsKubectl
from orchestrator.cli.parsing import refuse_flags
from orchestrator.cli.verb import pairs
from orchestrator.cli.verb.creation.create_workloads import ObjectGenerator

Object = dict[str, Any]
PREEMPTION_POLICIES = ("PreemptLowerPriority", "Never")
DATA_KEY = re.compile(r"[-.\w]+", re.ASCII)
"""Keys are checked here because the server quotes an invalid key, and a mistyped key can contain a secret value."""
SECRET_FLAGS = {
    "generic": "--from-literal --from-env-file --from-file",
    "tls": "--cert --key",
    "docker-registry": "--docker-server --docker-username --docker-password --docker-email",
}
ENTRY_FORMAT = "KEY=VALUE, with a key of letters, digits and -._"


def build_namespace(options: argparse.Namespace) -> Object:
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": options.name}}


def add_data_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--from-literal", action="append", default=[], metavar="KEY=VALUE", help="a key and its value; repeatable"
    )
    parser.add_argument(
        "--from-file", action="append", default=[], metavar="[KEY=]PATH", help="a file, or all files of a folder"
    )
    parser.add_argument(
        "--from-env-file", action="append", default=[], metavar="PATH", help="a file of KEY=VALUE lines"
    )


def collect_data_entries(options: argparse.Namespace) -> dict[str, bytes]:
    """The keys and values from the options. Raises ``CommandError`` for a duplicate key or an unreadable file."""
    values: dict[str, bytes] = {}
    for argument in options.from_file:
        key, equals, file_name = argument.partition("=")
        if not key or (equals and not file_name):  # ``Path`` would read an empty text as the current directory.
            raise CommandError(f"--from-file: expected PATH or KEY=PATH, found {argument!r}", code=2)
        path = Path(file_name if equals else key)
        for name, content in read_data_files(path, key if equals else ""):
            add_unique_key(values, name, content)
    for file_name in options.from_env_file:
        for key, value in read_env_file(Path(file_name)):
            add_unique_key(values, key, value.encode())
    for number, argument in enumerate(options.from_literal, 1):
        key, equals, value = argument.partition("=")
        if not equals or not DATA_KEY.fullmatch(key):
            raise CommandError(f"--from-literal number {number} must be {ENTRY_FORMAT}", code=2)
        add_unique_key(values, key, value.encode())
    return values


def read_env_file(path: Path) -> Iterator[tuple[str, str]]:
    """Reads an environment file as kubectl does: a name without ``=`` gets its value from this process."""
    from orchestrator.api.files.syntax import FileSyntaxError, decode_text  # It imports the YAML parser.

    try:
        text = decode_text(read_file(path))
    except FileSyntaxError as error:
        raise CommandError(f"{path}: {error}") from error
    for number, line in enumerate(text.split("\n"), 1):
        key, equals, value = line.removesuffix("\r").lstrip().partition("=")
        if key and not key.startswith("#"):
            if not DATA_KEY.fullmatch(key):
                raise CommandError(f"{path}: line {number} must be {ENTRY_FORMAT}")
            yield key, value if equals else os.environ.get(key, "")


def add_unique_key(values: dict[str, bytes], key: str, value: bytes) -> None:
    if key in values:
        raise CommandError(f"the key {key!r} is given twice", code=2)
    values[key] = value


def read_data_files(path: Path, key: str) -> list[tuple[str, bytes]]:
    if path.is_dir():
        if key:
            raise CommandError(f"{path} is a folder, whose file names become the keys; omit the key {key!r}", code=2)
        return [(file.name, read_file(file)) for file in sorted(path.iterdir()) if file.is_file()]
    return [(key or path.name, read_file(path))]


def read_file(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError as error:
        raise CommandError(f"cannot read {path}: {error.strerror}") from error


def build_configmap(options: argparse.Namespace) -> Object:
    manifest: Object = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": options.name}}
    for key, value in collect_data_entries(options).items():
        try:
            manifest.setdefault("data", {})[key] = value.decode()
        except UnicodeDecodeError:
            manifest.setdefault("binaryData", {})[key] = b64encode(value).decode()
    return manifest


def add_secret_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "type_word", metavar="TYPE", choices=tuple(SECRET_FLAGS), help="generic, tls or docker-registry"
    )
    add_data_arguments(parser)
    parser.add_argument("--type", default="", help="generic: type of the Secret (default Opaque)")
    parser.add_argument("--cert", type=Path, help="tls: file of the certificate")
    parser.add_argument("--key", type=Path, help="tls: file of the private key")
    parser.add_argument(
        "--docker-server", default="https://index.docker.io/v1/", help="docker-registry: address of the registry"
    )
    parser.add_argument("--docker-username", help="docker-registry: the user")
    parser.add_argument("--docker-password", help="docker-registry: the password")
    parser.add_argument("--docker-email", default="", help="docker-registry: the email address")
    parser.set_defaults(has_secret_arguments=True)


def build_secret(options: argparse.Namespace) -> Object:
    if options.type_word == "docker-registry" and options.from_file:
        raise NeedsKubectl("podium create secret docker-registry does not take --from-file")
    foreign = [flag for word, flags in SECRET_FLAGS.items() if word != options.type_word for flag in flags.split()]
    refuse_flags(options, f"create secret {options.type_word}", *foreign)
    kind, values = collect_secret_values(options)
    if options.type not in ("", kind):
        raise CommandError(f"create secret {options.type_word} has the type {kind}, not {options.type}", code=2)
    encoded = {key: b64encode(value).decode() for key, value in values.items()}
    manifest = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": options.name}, "type": kind}
    return {**manifest, **({"data": encoded} if encoded else {})}


def collect_secret_values(options: argparse.Namespace) -> tuple[str, dict[str, bytes]]:
    if options.type_word == "generic":
        return options.type or "Opaque", collect_data_entries(options)
    if options.type_word == "tls":
        if options.cert is None or options.key is None:
            raise CommandError("create secret tls needs --cert and --key", code=2)
        return "kubernetes.io/tls", {"tls.crt": read_file(options.cert), "tls.key": read_file(options.key)}
    user, password = options.docker_username, options.docker_password
    if not user or not password:
        raise CommandError("create secret docker-registry needs --docker-username and --docker-password", code=2)
    email = {"email": options.docker_email} if options.docker_email else {}
    entry = {"username": user, "password": password, **email, "auth": b64encode(f"{user}:{password}".encode()).decode()}
    document = json.dumps({"auths": {options.docker_server: entry}}, separators=(",", ":"), ensure_ascii=False)
    return "kubernetes.io/dockerconfigjson", {".dockerconfigjson": document.encode()}


def add_quota_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--hard", default="", metavar="KEY=AMOUNT,...", help="cpu=1,memory=1Gi,pods=10")
    parser.add_argument("--scopes", default="", metavar="SCOPE,...", help="count only these pods, such as BestEffort")


def build_quota(options: argparse.Namespace) -> Object:
    hard = pairs.parse_pairs(options.hard.split(",")) if options.hard else {}
    spec: Object = {"hard": hard, **({"scopes": options.scopes.split(",")} if options.scopes else {})}
    return {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": options.name}, "spec": spec}


def add_disruption_budget_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--selector", required=True, metavar="KEY=VALUE,...", help="labels of the protected pods")
    parser.add_argument("--min-available", default="", help="number or percentage of pods that must stay")
    parser.add_argument("--max-unavailable", default="", help="number or percentage of pods that may be missing")


def build_disruption_budget(options: argparse.Namespace) -> Object:
    if bool(options.min_available) == bool(options.max_unavailable):
        raise CommandError("give --min-available or --max-unavailable", code=2)
    field, text = (
        ("minAvailable", options.min_available)
        if options.min_available
        else ("maxUnavailable", options.max_unavailable)
    )
    spec = {
        "selector": {"matchLabels": pairs.parse_pairs(options.selector.split(","))},
        field: int(text) if text.isdigit() else text,
    }
    return {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": options.name}, "spec": spec}


def add_priority_class_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--value", type=int, required=True, help="the priority; higher is more important")
    parser.add_argument("--global-default", action="store_true", help="for pods that name no class")
    parser.add_argument("--description", default="", help="when to use the class")
    parser.add_argument(
        "--preemption-policy",
        choices=PREEMPTION_POLICIES,
        default=PREEMPTION_POLICIES[0],
        help="whether pods displace those of lower priority",
    )


def build_priority_class(options: argparse.Namespace) -> Object:
    manifest: Object = {
        "apiVersion": "scheduling.k8s.io/v1",
        "kind": "PriorityClass",
        "metadata": {"name": options.name},
    }
    manifest |= {"value": options.value, "globalDefault": options.global_default, "description": options.description}
    return {**manifest, "preemptionPolicy": options.preemption_policy}


GENERATORS: dict[str, ObjectGenerator] = {
    "namespace": (None, build_namespace),
    "configmap": (add_data_arguments, build_configmap),
    "secret": (add_secret_arguments, build_secret),
    "quota": (add_quota_arguments, build_quota),
    "poddisruptionbudget": (add_disruption_budget_arguments, build_disruption_budget),
    "priorityclass": (add_priority_class_arguments, build_priority_class),
}
