"""``podium create`` for Namespaces, ConfigMaps, Secrets, quotas, disruption budgets and PriorityClasses."""

from __future__ import annotations

import argparse
import json
import os
from base64 import b64encode
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from orchestrator.cli.terminal import CommandError
from orchestrator.cli.verb import pairs
from orchestrator.cli.verb.create_workloads import Maker

Object = dict[str, Any]
PREEMPTION = ("PreemptLowerPriority", "Never")


def namespace_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("name")


def namespace(options: argparse.Namespace) -> Object:
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": options.name}}


def data_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--from-literal", action="append", default=[], metavar="KEY=VALUE")
    parser.add_argument(
        "--from-file", action="append", default=[], metavar="[KEY=]PATH", help="a file, or all files of a folder"
    )
    parser.add_argument(
        "--from-env-file", action="append", default=[], metavar="PATH", help="a file of KEY=VALUE lines"
    )


def configmap_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("name")
    data_arguments(parser)


def data(options: argparse.Namespace) -> dict[str, bytes]:
    """The keys and values from the options. Raises ``CommandError`` for a duplicate key or an unreadable file."""
    found: dict[str, bytes] = {}
    for word in options.from_file:
        key, equals, place = word.partition("=")
        path = Path(place if equals else key)
        for name, content in files(path, key if equals else ""):
            add(found, name, content)
    for place in options.from_env_file:
        for key, value in variables(Path(place)):
            add(found, key, value.encode())
    for word in options.from_literal:
        for key, value in pairs.parse([word]).items():
            add(found, key, value.encode())
    return found


def variables(path: Path) -> Iterator[tuple[str, str]]:
    """Reads an environment file as kubectl does: a name without ``=`` gets its value from this process."""
    try:
        text = contents(path).decode("utf-8-sig")
    except UnicodeDecodeError as error:
        raise CommandError(
            f"{path} is not UTF-8 text: byte {error.start + 1} is {error.object[error.start]:#x}"
        ) from error
    for line in text.split("\n"):
        key, equals, value = line.removesuffix("\r").lstrip().partition("=")
        if key and not key.startswith("#"):
            yield key, value if equals else os.environ.get(key, "")


def add(found: dict[str, bytes], key: str, value: bytes) -> None:
    if key in found:
        raise CommandError(f"the key {key!r} is given twice", code=2)
    found[key] = value


def files(path: Path, key: str) -> list[tuple[str, bytes]]:
    if path.is_dir():
        if key:
            raise CommandError(f"{path} is a folder, whose file names become the keys; omit the key {key!r}", code=2)
        return [(file.name, contents(file)) for file in sorted(path.iterdir()) if file.is_file()]
    return [(key or path.name, contents(path))]


def contents(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError as error:
        raise CommandError(f"cannot read {path}: {error.strerror}") from error


def configmap(options: argparse.Namespace) -> Object:
    made: Object = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": options.name}}
    for key, value in data(options).items():
        try:
            made.setdefault("data", {})[key] = value.decode()
        except UnicodeDecodeError:
            made.setdefault("binaryData", {})[key] = b64encode(value).decode()
    return made


def secret_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("type_word", metavar="TYPE", choices=("generic", "tls", "docker-registry"))
    parser.add_argument("name")
    data_arguments(parser)
    parser.add_argument("--type", default="", help="generic: type of the Secret (default Opaque)")
    parser.add_argument("--cert", type=Path, help="tls: file of the certificate")
    parser.add_argument("--key", type=Path, help="tls: file of the private key")
    parser.add_argument("--docker-server", default="https://index.docker.io/v1/")
    parser.add_argument("--docker-username", default="")
    parser.add_argument("--docker-password", default="")
    parser.add_argument("--docker-email", default="")


def secret(options: argparse.Namespace) -> Object:
    kind, values = secret_values(options)
    encoded = {key: b64encode(value).decode() for key, value in values.items()}
    made = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": options.name}, "type": kind}
    return {**made, **({"data": encoded} if encoded else {})}


def secret_values(options: argparse.Namespace) -> tuple[str, dict[str, bytes]]:
    if options.type_word == "generic":
        return options.type or "Opaque", data(options)
    if options.type_word == "tls":
        if options.cert is None or options.key is None:
            raise CommandError("create secret tls needs --cert and --key", code=2)
        return "kubernetes.io/tls", {"tls.crt": contents(options.cert), "tls.key": contents(options.key)}
    user, password = options.docker_username, options.docker_password
    entry = {"username": user, "password": password, "auth": b64encode(f"{user}:{password}".encode()).decode()}
    if options.docker_email:
        entry["email"] = options.docker_email
    document = json.dumps({"auths": {options.docker_server: entry}})
    return "kubernetes.io/dockerconfigjson", {".dockerconfigjson": document.encode()}


def quota_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("name")
    parser.add_argument("--hard", default="", metavar="KEY=AMOUNT,...", help="cpu=1,memory=1Gi,pods=10")
    parser.add_argument("--scopes", default="", metavar="SCOPE,...", help="count only these pods, such as BestEffort")


def quota(options: argparse.Namespace) -> Object:
    hard = pairs.parse(options.hard.split(",")) if options.hard else {}
    spec: Object = {"hard": hard, **({"scopes": options.scopes.split(",")} if options.scopes else {})}
    return {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": options.name}, "spec": spec}


def budget_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("name")
    parser.add_argument("--selector", required=True, metavar="KEY=VALUE,...")
    parser.add_argument("--min-available", default="")
    parser.add_argument("--max-unavailable", default="")


def budget(options: argparse.Namespace) -> Object:
    if bool(options.min_available) == bool(options.max_unavailable):
        raise CommandError("give --min-available or --max-unavailable", code=2)
    field, text = (
        ("minAvailable", options.min_available)
        if options.min_available
        else ("maxUnavailable", options.max_unavailable)
    )
    spec = {
        "selector": {"matchLabels": pairs.parse(options.selector.split(","))},
        field: int(text) if text.isdigit() else text,
    }
    return {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": options.name}, "spec": spec}


def priority_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("name")
    parser.add_argument("--value", type=int, required=True)
    parser.add_argument("--global-default", action="store_true")
    parser.add_argument("--description", default="")
    parser.add_argument("--preemption-policy", choices=PREEMPTION, default=PREEMPTION[0])


def priority(options: argparse.Namespace) -> Object:
    made: Object = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": options.name}}
    made |= {"value": options.value, "globalDefault": options.global_default, "description": options.description}
    return {**made, "preemptionPolicy": options.preemption_policy}


MAKERS: dict[str, Maker] = {
    "namespace": (namespace_arguments, namespace),
    "configmap": (configmap_arguments, configmap),
    "secret": (secret_arguments, secret),
    "quota": (quota_arguments, quota),
    "poddisruptionbudget": (budget_arguments, budget),
    "priorityclass": (priority_arguments, priority),
}
