"""``AdmissionConfiguration``: the settings of admission plugins. Only PodSecurity has any."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import msgspec

from orchestrator.apiserver.admission.pod_security.policy import MODES, PREFIX, Policy, Settings, policy_of
from orchestrator.apiserver.documents import check, read

API_VERSION = "apiserver.config.k8s.io/v1"
POD_SECURITY = "pod-security.admission.config.k8s.io/v1"


class Plugin(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One plugin's settings: inline in ``configuration``, or in a separate file at ``path``."""

    name: str
    path: str = ""
    configuration: dict[str, Any] | None = None


class AdmissionConfiguration(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    plugins: tuple[Plugin, ...] = ()


class Exemptions(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    usernames: tuple[str, ...] = ()
    runtime_classes: tuple[str, ...] = ()
    namespaces: tuple[str, ...] = ()


class PodSecurityConfiguration(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """PodSecurity's settings. ``defaults`` gives each mode's level (key ``enforce``) and version
    (``enforce-version``)."""

    defaults: dict[str, str] = {}
    exemptions: Exemptions = Exemptions()


def load_pod_security(path: Path) -> Settings:
    """The settings of PodSecurity. Raises ValueError, whose message names the file and the field."""
    found = read(path, AdmissionConfiguration, API_VERSION, "AdmissionConfiguration")
    check(path, [f"plugins: {one.name} has no settings" for one in found.plugins if one.name != "PodSecurity"])
    if not found.plugins:
        return Settings()
    plugin = found.plugins[0]
    if plugin.path:
        path = path.parent / plugin.path
        return _settings(path, read(path, PodSecurityConfiguration, POD_SECURITY, "PodSecurityConfiguration"))
    document = dict(plugin.configuration or {})
    named = document.pop("apiVersion", ""), document.pop("kind", "")
    if named != (POD_SECURITY, "PodSecurityConfiguration"):
        raise ValueError(f"{path}: plugins[0].configuration: expected PodSecurityConfiguration of {POD_SECURITY}")
    try:
        return _settings(path, msgspec.convert(document, PodSecurityConfiguration))
    except msgspec.ValidationError as error:
        raise ValueError(f"{path}: plugins[0].configuration: {error}") from error


def _settings(path: Path, found: PodSecurityConfiguration) -> Settings:
    known = dict.fromkeys(MODES, "privileged") | {f"{mode}-version": "latest" for mode in MODES}
    check(path, [f"defaults: there is no {name!r}" for name in found.defaults if name not in known])
    labels = {f"{PREFIX}{name}": value for name, value in (known | found.defaults).items()}
    policy, errors = policy_of(labels, Policy())
    check(path, [f"defaults: {error.bad_value!r} {error.detail}" for error in errors])
    exempt = found.exemptions
    return Settings(
        policy, frozenset(exempt.usernames), frozenset(exempt.runtime_classes), frozenset(exempt.namespaces)
    )
