"""The flags that envtest and its users give to kube-apiserver."""

from pathlib import Path

import pytest

from orchestrator.apiserver.flags import FlagError, read_features
from orchestrator.testing.envtest.flags import add_default_flags, build_settings, parse_flags


def test_flags_have_their_value_after_an_equals_sign_or_a_space() -> None:
    arguments = ["--secure-port=1", "--v", "4", "--anonymous-auth", "--audit-log-path", "-", "--x=1", "--x=2", "-y=a=b"]
    assert parse_flags(arguments) == {
        "secure-port": "1",
        "v": "4",
        "anonymous-auth": "true",
        "audit-log-path": "-",
        "x": "1,2",
        "y": "a=b",
    }
    with pytest.raises(FlagError, match="expected a flag"):
        parse_flags(["serve"])


def test_envtest_configures_ports_keys_and_admission(tmp_path: Path) -> None:
    arguments = [
        "--allow-privileged=true", "--authorization-mode=RBAC", "--bind-address=127.0.0.1", f"--cert-dir={tmp_path}",
        f"--client-ca-file={tmp_path}/ca.crt", "--disable-admission-plugins=ServiceAccount",
        "--disable-admission-plugins=PodSecurity", "--secure-port=12345", "--service-cluster-ip-range=10.0.0.0/24",
        "--service-account-issuer=https://127.0.0.1:12345/", "--service-account-signing-key-file=sa.key",
        "--max-requests-inflight=3", "--anonymous-auth=false", "--event-ttl=1m", "--profiling=false",
    ]  # fmt: skip
    settings = build_settings(parse_flags(arguments), tmp_path / "work")
    assert (settings.cluster.listen, settings.cluster.service_cidr) == (("127.0.0.1", 12345), "10.0.0.0/24")
    assert settings.cluster.apiserver == {
        "authorization-mode": "RBAC", "disable-admission-plugins": "ServiceAccount,PodSecurity",
        "max-requests-inflight": 3, "anonymous-auth": False,
    }  # fmt: skip
    assert (settings.certificate, settings.client_ca) == (tmp_path / "apiserver.crt", tmp_path / "ca.crt")
    assert settings.signing_key == tmp_path / "work" / "sa.key"
    url = "https://127.0.0.1:12345/"
    assert settings.server == {"issuer": url, "audiences": (url,), "event_ttl_seconds": 60.0}
    assert settings.ignored == ("profiling",)


def test_the_flags_of_a_suite_win_over_the_defaults():
    defaults = {"emulated-version": "1.35", "feature-gates": "EnvFiles=false,ContainerStopSignals=true"}
    flags = add_default_flags({"emulated-version": "1.36", "feature-gates": "EnvFiles=true"}, defaults)
    features = read_features(flags)
    assert features.minor == 36
    assert {"EnvFiles", "ContainerStopSignals"} <= features.gates


@pytest.mark.parametrize(
    ("word", "message"),
    [
        ("--secure-port=0", "expected a port, found '0'"),
        ("--service-cluster-ip-range=fd00::/108", "expected an IPv4 network"),
        ("--service-node-port-range=30000", "expected 30000-32767"),
        ("--allow-privileged=false", "supports only the value true"),
        ("--oidc-issuer-url=https://example.com", "Podium lacks this flag"),
        ("--event-ttl=soon", "invalid duration"),
        ("--max-requests-inflight=many", "expected int, found 'many'"),
    ],
)
def test_a_wrong_value_is_refused(word: str, message: str) -> None:
    with pytest.raises(FlagError, match=message):
        build_settings(parse_flags([word]), Path())
