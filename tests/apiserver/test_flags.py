"""Settings by the names of kube-apiserver's flags, as the configuration file has them."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from orchestrator.apiserver.config import ADMISSION_ORDER, ServerConfig
from orchestrator.apiserver.flags import build_server_settings
from orchestrator.cluster.config import ClusterConfig, document, load, settings
from orchestrator.cluster.errors import ConfigError

POLICY = "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}"


def load_server_config(folder: Path, text: str) -> ServerConfig:
    (folder / "audit.yaml").write_text(POLICY)
    (folder / "podium.yaml").write_text(f"apiserver: {{{text}}}")
    config = load(folder / "podium.yaml", ClusterConfig())
    assert settings(document(config)).get("apiserver", {}) == config.apiserver
    return ServerConfig(**build_server_settings(config.apiserver))


def test_an_audit_log_is_configured_as_for_kube_apiserver(tmp_path: Path) -> None:
    text = "audit-policy-file: audit.yaml, audit-log-path: logs/a.log, audit-log-maxage: 3, audit-log-maxsize: 5"
    audit = load_server_config(tmp_path, text).audit
    assert audit is not None
    assert audit.log is not None
    assert (audit.log.path, audit.log.max_days, audit.log.max_megabytes) == (str(tmp_path / "logs/a.log"), 3, 5)
    assert audit.policy.rules[0].level == "Metadata"


def test_an_audit_webhook_is_configured_as_for_kube_apiserver(tmp_path: Path) -> None:
    access = {"clusters": [{"name": "c", "cluster": {"server": "https://127.0.0.1:1/audit"}}]}
    access |= {"contexts": [{"name": "x", "context": {"cluster": "c"}}], "current-context": "x"}
    (tmp_path / "hook.yaml").write_text(yaml.safe_dump(access))
    text = "audit-policy-file: audit.yaml, audit-webhook-config-file: hook.yaml, audit-webhook-batch-max-size: 5"
    audit = load_server_config(tmp_path, f"{text}, audit-webhook-batch-max-wait: 2s").audit
    assert audit is not None
    assert audit.webhook is not None
    assert (audit.log, audit.webhook.max_size, audit.webhook.max_wait_seconds) == (None, 5, 2.0)
    with pytest.raises(ConfigError, match="expected 1 to audit-webhook-batch-buffer-size, found 0"):
        load_server_config(tmp_path, f"{text.replace('5', '0')}")


def test_anonymous_callers_can_be_refused(tmp_path: Path) -> None:
    assert load_server_config(tmp_path, "").anonymous
    assert not load_server_config(tmp_path, "anonymous-auth: false").anonymous


def test_requests_in_flight_are_shared_by_priority_levels(tmp_path: Path) -> None:
    assert load_server_config(tmp_path, "max-requests-inflight: 10").seats == 210
    assert load_server_config(tmp_path, "enable-priority-and-fairness: false").seats == 0


def test_authorizers_are_a_list_of_modes(tmp_path: Path) -> None:
    authorizers = load_server_config(tmp_path, "authorization-mode: 'Node,RBAC'").authorizers
    assert authorizers is not None
    assert authorizers.chain == ("Node", "RBAC")


def test_a_plugin_is_disabled_by_its_name(tmp_path: Path) -> None:
    plugins = load_server_config(tmp_path, "disable-admission-plugins: 'PodSecurity, Priority'").admission
    assert set(ADMISSION_ORDER) - set(plugins) == {"PodSecurity", "Priority"}


def test_pod_security_has_defaults_and_exemptions(tmp_path: Path) -> None:
    defaults = {"enforce": "baseline", "enforce-version": "v1.30"}
    type_meta = {"apiVersion": "pod-security.admission.config.k8s.io/v1", "kind": "PodSecurityConfiguration"}
    plugin_config = {**type_meta, "defaults": defaults, "exemptions": {"namespaces": ["kube-system"]}}
    head = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AdmissionConfiguration"}
    (tmp_path / "own.yaml").write_text(yaml.safe_dump(plugin_config))
    for plugin in ({"configuration": plugin_config}, {"path": "own.yaml"}):
        (tmp_path / "a.yaml").write_text(yaml.safe_dump({**head, "plugins": [{"name": "PodSecurity", **plugin}]}))
        pod_security = load_server_config(tmp_path, "admission-control-config-file: a.yaml").pod_security
        assert (str(pod_security.defaults.enforce), str(pod_security.defaults.warn)) == (
            "baseline:v1.30",
            "privileged:latest",
        )
        assert pod_security.exempt_namespaces == {"kube-system"}
    defaults["enforce"] = "strict"
    (tmp_path / "own.yaml").write_text(yaml.safe_dump(plugin_config))
    with pytest.raises(ConfigError, match="must be one of privileged, baseline, restricted"):
        load_server_config(tmp_path, "admission-control-config-file: a.yaml")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (
            "audit-policy: a",
            "apiserver.audit-policy: no such setting; there are admission-control-config-file",
        ),
        ("audit-log-maxage: x", "apiserver.audit-log-maxage: expected int, found 'x'"),
        ("audit-log-maxage: true", "expected int, found True"),
        ("audit-log-maxage: -1", "expected no negative number"),
        ("audit-policy-file: audit.yaml", "apiserver.audit-log-path: expected the path of the log"),
        ("audit-log-path: a", "apiserver.audit-policy-file: expected a policy file"),
        ("disable-admission-plugins: Nix", "apiserver.disable-admission-plugins: no such plugin: Nix"),
        ("authorization-mode: Magic", "apiserver.authorization-mode: expected different modes"),
        ("authorization-mode: 'RBAC,Webhook'", "authorization-webhook-config-file belong together"),
        ("authentication-token-webhook-config-file: nix", "nix"),
        ("max-requests-inflight: 0, max-mutating-requests-inflight: 0", "expected more than 0 requests"),
        ("audit-policy-file: nix, audit-log-path: '-'", "apiserver.audit-policy-file: cannot read"),
    ],
)
def test_a_wrong_setting_is_refused(tmp_path: Path, text: str, message: str) -> None:
    with pytest.raises(ConfigError) as refused:
        load_server_config(tmp_path, text)
    assert message in str(refused.value)


def test_settings_are_a_mapping() -> None:
    wrong: Any = {"apiserver": ["a"]}
    with pytest.raises(ConfigError, match="expected a mapping"):
        settings(wrong)
