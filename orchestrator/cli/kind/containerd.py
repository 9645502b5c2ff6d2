"""Translates the registry mirrors in ``containerdConfigPatches``. Docker pulls the images in place of containerd."""

import tomllib
from collections.abc import Iterator
from typing import Any
from urllib.parse import urlsplit

from orchestrator.cli.kind.plan import ClusterPlan
from orchestrator.cli.kind.schema import Configuration

SUBJECT = "containerdConfigPatches"
STORAGE_KEYS = ("snapshotter", "discard_unpacked_layers", "max_concurrent_downloads", "SystemdCgroup", "version")
"""The settings that pods cannot observe."""
ALTERNATIVE = "remove the setting, and configure Docker instead"


def translate_patches(plan: ClusterPlan, configuration: Configuration) -> None:
    if configuration.containerd_json_patches:
        plan.refuse(f"{SUBJECT}JSON6902", "no node has a containerd of its own", f"put mirrors into {SUBJECT}")
    for patch in configuration.containerd_config_patches:
        try:
            document = tomllib.loads(patch)
        except tomllib.TOMLDecodeError as error:
            plan.refuse(SUBJECT, f"not TOML: {error}", "correct the patch")
            continue
        for path, value in iter_leaves(document):
            _translate_setting(plan, path, value)


def iter_leaves(document: dict[str, Any], path: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], Any]]:
    for key, value in document.items():
        if isinstance(value, dict):
            yield from iter_leaves(value, (*path, key))
        else:
            yield (*path, key), value


def _translate_setting(plan: ClusterPlan, path: tuple[str, ...], value: Any) -> None:
    subject = f"{SUBJECT} {'.'.join(path[2:] or path)}"
    match path[2:]:
        case ("registry", "mirrors", registry, "endpoint") if isinstance(value, list):
            for endpoint in value:
                _add_mirror(plan, subject, registry, str(endpoint))
        case ("registry", "config_path"):
            plan.note(subject, "hosts.toml files are not read; Docker pulls from each registry, also at localhost")
        case ("registry", "configs", _, "tls", "insecure_skip_verify"):
            plan.note(subject, "Docker's insecure-registries decide, which include localhost")
        case ("registry", "configs" | "auths", *_):
            plan.refuse(
                subject, "Docker pulls the images", "remove the setting, and use `docker login` and its certs.d"
            )
        case _ if path[-1] in STORAGE_KEYS:
            plan.note(subject, "Docker stores the images and runs the containers")
        case _:
            plan.refuse(subject, "no node has a containerd of its own", ALTERNATIVE)


def _add_mirror(plan: ClusterPlan, subject: str, registry: str, endpoint: str) -> None:
    url = urlsplit(endpoint if "://" in endpoint else f"//{endpoint}")
    host = url.hostname or ""
    if host == "localhost" or "." in host or ":" in host:
        mirror = url.netloc + url.path.rstrip("/").removeprefix("/v2")
        plan.settings.setdefault("registryMirrors", {}).setdefault(registry, []).append(mirror)
    elif registry.partition(":")[0] in ("localhost", "127.0.0.1"):
        plan.note(subject, f"Docker pulls from {registry} directly")
    else:
        reason = f"Docker pulls the images, and does not resolve the container name {host}"
        plan.refuse(subject, reason, "publish the registry's port, and name it as localhost:PORT")
