"""``AdmissionConfiguration``: the settings of PodSecurity and of the webhook and policy plugins."""

from pathlib import Path
from typing import Any, Literal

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
SETTINGS_KINDS = {
    "PodSecurity": ("pod-security.admission.config.k8s.io/v1", "PodSecurityConfiguration"),
    "MutatingAdmissionPolicy": (API_VERSION, "MutatingAdmissionPolicyConfiguration"),
    "MutatingAdmissionWebhook": (API_VERSION, "WebhookAdmissionConfiguration"),
    "ValidatingAdmissionPolicy": (API_VERSION, "ValidatingAdmissionPolicyConfiguration"),
    "ValidatingAdmissionWebhook": (API_VERSION, "WebhookAdmissionConfiguration"),
}
"""The apiVersion and kind of each plugin's settings."""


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


class ManifestsConfiguration(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """The settings of a webhook or policy plugin. Podium sends no credentials to webhooks."""

    static_manifests_dir: str = ""
    kube_config_file: Literal[""] = ""


def load_pod_security_settings(path: Path) -> PodSecuritySettings:
    """The settings of PodSecurity. Raises ValueError, whose message names the file and the field."""
    for plugin in _read_plugins(path):
        if plugin.name == "PodSecurity":
            return _build_settings(*_read_plugin_settings(path, plugin, PodSecurityConfiguration))
    return PodSecuritySettings()


def read_manifest_directories(path: Path) -> dict[str, Path]:
    """The ``staticManifestsDir`` of each plugin that has one. Raises ValueError."""
    directories = {}
    for plugin in _read_plugins(path):
        if plugin.name != "PodSecurity":
            source, settings = _read_plugin_settings(path, plugin, ManifestsConfiguration)
            if directory := settings.static_manifests_dir:
                if not Path(directory).is_absolute():
                    raise ValueError(f"{source}: staticManifestsDir: expected an absolute path, found {directory}")
                directories[plugin.name] = Path(directory)
    return directories


def _read_plugins(path: Path) -> tuple[PluginConfiguration, ...]:
    plugins = read_config_file(path, AdmissionConfiguration, API_VERSION, "AdmissionConfiguration").plugins
    unknown = [plugin.name for plugin in plugins if plugin.name not in SETTINGS_KINDS]
    raise_config_errors(path, [f"plugins: {name} has no settings" for name in unknown])
    return plugins


def _read_plugin_settings[T](path: Path, plugin: PluginConfiguration, settings_type: type[T]) -> tuple[Path, T]:
    """The file that contains the settings of a plugin, and the settings."""
    api_version, kind = SETTINGS_KINDS[plugin.name]
    if plugin.path:
        path = path.parent / plugin.path
        return path, read_config_file(path, settings_type, api_version, kind)
    document = dict(plugin.configuration or {})
    if (document.pop("apiVersion", ""), document.pop("kind", "")) != (api_version, kind):
        raise ValueError(f"{path}: the configuration of {plugin.name}: expected {kind} of {api_version}")
    try:
        return path, msgspec.convert(document, settings_type)
    except msgspec.ValidationError as error:
        raise ValueError(f"{path}: the configuration of {plugin.name}: {error}") from error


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
