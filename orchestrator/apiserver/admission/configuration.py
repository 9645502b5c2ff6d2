"""``AdmissionConfiguration``: the settings of admission plugins. Only PodSecurity has any."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import msgspec

from orchestrator.apiserver.admission.pod_security.policy import (
    MODES,
    PREFIX,
    PodSecuritySettings,
    SecurityPolicy,
    parse_namespace_policy,
)
from orchestrator.apiserver.config_files import raise_config_errors, read_config_file

API_VERSION = "apiserver.config.k8s.io/v1"
POD_SECURITY = "pod-security.admission.config.k8s.io/v1"


class PluginConfiguration(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One plugin's settings: inline in ``configuration``, or in a separate file at ``path``."""

    name: str
    path: str = ""
    configuration: dict[str, Any] | None = None


class AdmissionConfiguration(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    plugins: tuple[PluginConfiguration, ...] = ()


class Exemptions(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    usernames: tuple[str, ...] = ()
    runtime_classes: tuple[str, ...] = ()
    namespaces: tuple[str, ...] = ()


class PodSecurityConfiguration(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """PodSecurity's settings. ``defaults`` gives each mode's level (key ``enforce``) and version
    (``enforce-version``)."""

    defaults: dict[str, str] = {}
    exemptions: Exemptions = Exemptions()


def load_pod_security_settings(path: Path) -> PodSecuritySettings:
    """The settings of PodSecurity. Raises ValueError, whose message names the file and the field."""
    configuration = read_config_file(path, AdmissionConfiguration, API_VERSION, "AdmissionConfiguration")
    raise_config_errors(
        path,
        [f"plugins: {entry.name} has no settings" for entry in configuration.plugins if entry.name != "PodSecurity"],
    )
    if not configuration.plugins:
        return PodSecuritySettings()
    plugin = configuration.plugins[0]
    if plugin.path:
        path = path.parent / plugin.path
        return _build_settings(
            path, read_config_file(path, PodSecurityConfiguration, POD_SECURITY, "PodSecurityConfiguration")
        )
    document = dict(plugin.configuration or {})
    type_meta = document.pop("apiVersion", ""), document.pop("kind", "")
    if type_meta != (POD_SECURITY, "PodSecurityConfiguration"):
        raise ValueError(f"{path}: plugins[0].configuration: expected PodSecurityConfiguration of {POD_SECURITY}")
    try:
        return _build_settings(path, msgspec.convert(document, PodSecurityConfiguration))
    except msgspec.ValidationError as error:
        raise ValueError(f"{path}: plugins[0].configuration: {error}") from error


def _build_settings(path: Path, configuration: PodSecurityConfiguration) -> PodSecuritySettings:
    builtin_defaults = dict.fromkeys(MODES, "privileged") | {f"{mode}-version": "latest" for mode in MODES}
    raise_config_errors(
        path, [f"defaults: there is no {name!r}" for name in configuration.defaults if name not in builtin_defaults]
    )
    labels = {f"{PREFIX}{name}": value for name, value in (builtin_defaults | configuration.defaults).items()}
    policy, errors = parse_namespace_policy(labels, SecurityPolicy())
    raise_config_errors(path, [f"defaults: {error.bad_value!r} {error.detail}" for error in errors])
    exempt = configuration.exemptions
    return PodSecuritySettings(
        policy, frozenset(exempt.usernames), frozenset(exempt.runtime_classes), frozenset(exempt.namespaces)
    )
