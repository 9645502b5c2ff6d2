"""The arguments of ``podium join`` and ``podium token``."""

import argparse
from pathlib import Path

import pytest

from orchestrator.cli import join, token
from orchestrator.cli.main import main
from orchestrator.client.nodes.joining import ClusterInfo
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.daemon.joining.membership_file import Membership, write_membership


@pytest.mark.parametrize(
    ("text", "url"),
    [
        ("https://10.0.0.1:6443", "https://10.0.0.1:6443"),
        ("10.0.0.1", "https://10.0.0.1:6443"),
        ("https://podium.example/", "https://podium.example:6443"),
        ("https://[fd00::1]:7443", "https://[fd00::1]:7443"),
    ],
)
def test_a_server_is_a_host_with_a_port(text: str, url: str) -> None:
    assert join.parse_server_url(text) == url


@pytest.mark.parametrize("text", ["http://10.0.0.1", "https://10.0.0.1/api", "https://", "https://10.0.0.1:port"])
def test_what_is_no_server_is_refused(text: str) -> None:
    with pytest.raises(argparse.ArgumentTypeError, match="expected https://HOST:PORT"):
        join.parse_server_url(text)


def test_the_members_of_a_control_plane_are_named_with_commas() -> None:
    assert join.parse_servers("10.0.0.1, 10.0.0.2:7443,https://10.0.0.1") == [
        "https://10.0.0.1:6443",
        "https://10.0.0.2:7443",
    ]
    with pytest.raises(argparse.ArgumentTypeError):
        join.parse_servers("10.0.0.1,")


def test_a_node_learns_of_more_members_but_stays_in_its_cluster(tmp_path: Path) -> None:
    first, second, third = (f"https://10.0.0.{number}:6443" for number in (1, 2, 3))
    cluster = ClusterInfo("", first, "10.96.0.0/12", "cluster.local", "0.1.0")
    membership = join.replace_server_urls(
        Membership(url=first, cluster=cluster, name="a", address="10.0.0.9"), [second, first], tmp_path
    )
    assert (membership.url, membership.others) == (second, (first,))
    with pytest.raises(JoinError, match="belongs to a node of"):
        join.replace_server_urls(membership, [third], tmp_path)


def test_labels_and_taints_are_read() -> None:
    assert join.parse_labels("zone=a,disk=") == {"zone": "a", "disk": ""}
    assert join.parse_taints("gpu=yes:NoSchedule,spot:NoExecute") == [
        {"key": "gpu", "effect": "NoSchedule", "value": "yes"},
        {"key": "spot", "effect": "NoExecute"},
    ]
    for wrong, read in (("zone", join.parse_labels), ("gpu=yes", join.parse_taints), ("gpu:Never", join.parse_taints)):
        with pytest.raises(argparse.ArgumentTypeError):
            read(wrong)


def test_a_directory_of_another_cluster_is_left_alone(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "store").mkdir()
    (tmp_path / "store" / "log.sqlite").touch()
    assert main(["join", "https://10.0.0.1", "--data-dir", str(tmp_path)]) == 1
    assert "has a cluster of its own" in capsys.readouterr().err


def test_a_cluster_does_not_start_where_a_node_has_joined(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "joined").mkdir()
    (tmp_path / "joined" / "node.json").write_text("{}")
    assert main(["up", "--data-dir", str(tmp_path)]) == 1
    assert f"`podium join --data-dir {tmp_path}` starts it" in capsys.readouterr().err


def test_the_first_start_needs_the_whole_command(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["join", "https://10.0.0.1", "--data-dir", str(tmp_path)]) == 2
    assert "`podium token create`" in capsys.readouterr().err


def test_the_secret_of_a_token_is_the_one_of_kubeadm() -> None:
    secret = token.build_token_secret("abcdef.0123456789abcdef", 1_800_000_000.0, "")
    assert (secret["metadata"]["name"], secret["type"]) == ("bootstrap-token-abcdef", "bootstrap.kubernetes.io/token")
    assert token.decode_secret_data(secret) == {
        "token-id": "abcdef",
        "token-secret": "0123456789abcdef",
        "usage-bootstrap-authentication": "true",
        "auth-extra-groups": "system:bootstrappers:podium:nodes",
        "expiration": "2027-01-15T08:00:00Z",
    }
    assert "expiration" not in token.decode_secret_data(token.build_token_secret("abcdef.0123456789abcdef", None, ""))


def test_the_list_says_when_tokens_end() -> None:
    tokens = [{"token-id": "a"}, {"token-id": "b", "expiration": "2027-01-15T08:00:00Z", "description": "for b"}]
    assert token.build_token_rows(tokens, 1_800_000_000.0 - 3600) == [
        ("a", "never", ""),
        ("b", "in 1 h 0 min", "for b"),
    ]
    assert token.build_token_rows(tokens[1:], 1_800_000_001.0) == [("b", "has ended", "for b")]


def test_a_node_that_joins_the_same_cluster_again_keeps_its_name(tmp_path):
    def choose_name(url, authority, *arguments):
        parser = argparse.ArgumentParser()
        join.arguments(parser)
        cluster = ClusterInfo(authority, url, "10.96.0.0/12", "cluster.local", "0.1.0")
        membership = join.build_membership(parser.parse_args([url, *arguments]), tmp_path, url, cluster)
        write_membership(tmp_path, membership)
        return membership.name

    assert choose_name("https://127.0.0.1:1", "first", "--node-name", "storage-node") == "storage-node"
    assert choose_name("https://127.0.0.1:1", "first") == "storage-node"
    assert choose_name("https://127.0.0.1:2", "first") == "storage-node"
    assert choose_name("https://127.0.0.1:3", "second") != "storage-node"


@pytest.mark.parametrize("content", [b"", b'{"url": 1}', b'{"url": "\xff"}'])
@pytest.mark.parametrize(
    "command", ["status", "join", "join --detach", "join 127.0.0.1:1", "backup create --volumes", "backup list"]
)
def test_a_damaged_membership_is_named_with_its_remedy(tmp_path: Path, capsys, command: str, content: bytes) -> None:
    (tmp_path / "joined").mkdir()
    (tmp_path / "joined/node.json").write_bytes(content)
    assert main([*command.split(), "--data-dir", str(tmp_path)]) == 1
    error = capsys.readouterr().err
    assert f"{tmp_path}/joined/node.json is damaged" in error
    assert "`podium token create`" in error


@pytest.mark.parametrize("option", ["--runtime=docker", "--node-name=other", "--labels=a=b", "--taints=a:NoSchedule"])
def test_a_restart_refuses_the_options_that_it_would_ignore(tmp_path, capsys, option):
    parser, url = argparse.ArgumentParser(), "https://127.0.0.1:1"
    join.arguments(parser)
    cluster = ClusterInfo("authority", url, "10.96.0.0/12", "cluster.local", "0.1.0")
    write_membership(tmp_path, join.build_membership(parser.parse_args([url]), tmp_path, url, cluster))
    assert main(["join", "--data-dir", str(tmp_path), option]) == 1
    assert f"{option.partition('=')[0]} cannot change at a restart" in capsys.readouterr().err
