"""Credentials for registries: pull secrets, and the configuration of the node."""

import asyncio
import base64
import json
from pathlib import Path
from typing import Any

import pytest
import uvloop

from orchestrator.kubelet.images.credentials import logins_for_image, read_logins, read_pull_secret, registry_of
from orchestrator.kubelet.images.node_credentials import node_logins
from orchestrator.kubelet.runtime.runtime import Login


def make_auths(*registries: str) -> dict[str, Any]:
    return {registry: {"username": registry, "password": "p"} for registry in registries}


def list_usernames_for(image: str, *registries: str) -> list[str]:
    return [login.username for login in logins_for_image(image, read_logins(make_auths(*registries)))]


def encode_document(document: Any) -> str:
    return base64.b64encode(json.dumps(document).encode()).decode()


@pytest.mark.parametrize(
    ("image", "registry"),
    [
        ("nginx", "index.docker.io"),
        ("docker.io/library/nginx:1", "index.docker.io"),
        ("team/app", "index.docker.io"),
        ("localhost/app", "localhost"),
        ("127.0.0.1:5000/app:1", "127.0.0.1:5000"),
        ("quay.io/team/app@sha256:00", "quay.io"),
    ],
)
def test_the_registry_is_the_first_part_of_a_name_if_it_is_a_host(image: str, registry: str) -> None:
    assert registry_of(image) == registry


def test_the_longest_path_comes_first() -> None:
    assert list_usernames_for("quay.io/team/app", "quay.io", "quay.io/team", "quay.io/other") == [
        "quay.io/team",
        "quay.io",
    ]


def test_hosts_may_have_wildcards_within_their_labels() -> None:
    assert list_usernames_for("eu.quay.io/app", "*.quay.io", "*.io", "e*.quay.io") == ["e*.quay.io", "*.quay.io"]
    assert list_usernames_for("eu.quay.io:5000/app", "*.quay.io") == []


@pytest.mark.parametrize("place", ["https://index.docker.io/v1/", "docker.io", "index.docker.io/v1/"])
def test_docker_hub_has_several_names(place: str) -> None:
    assert list_usernames_for("nginx", place) == list_usernames_for("docker.io/team/app", place) == [place]
    assert list_usernames_for("quay.io/nginx", place) == []


def test_both_kinds_of_pull_secrets_are_read() -> None:
    fields = {"quay.io": {"auth": base64.b64encode(b"me:a:b").decode()}}
    new = {"type": "kubernetes.io/dockerconfigjson", "data": {".dockerconfigjson": encode_document({"auths": fields})}}
    old = {"type": "kubernetes.io/dockercfg", "data": {".dockercfg": encode_document(fields)}}
    expected = [("quay.io", Login("me", "a:b"))]
    assert read_pull_secret(new) == read_pull_secret(old) == expected


@pytest.mark.parametrize(
    "secret",
    [
        {"type": "Opaque", "data": {".dockerconfigjson": encode_document({})}},
        {"type": "kubernetes.io/dockerconfigjson", "data": {".dockerconfigjson": "e30="[:3]}},
        {"type": "kubernetes.io/dockerconfigjson"},
        {"type": "kubernetes.io/dockercfg", "data": {".dockercfg": encode_document({"a.b": {"auth": "////"}})}},
    ],
)
def test_an_unusable_secret_is_an_error(secret: dict[str, Any]) -> None:
    with pytest.raises(ValueError, match=r"expected|is not JSON"):
        read_pull_secret(secret)


@pytest.mark.real_loop
async def test_credential_helpers_are_queried(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    helper = tmp_path / "docker-credential-test"
    script = 'read name; case $name in quay.io) echo "{\\"Username\\":\\"$1\\",\\"Secret\\":\\"s\\"}";; '
    script += '*docker.io*) echo "{\\"Username\\":\\"<token>\\",\\"Secret\\":\\"$name\\"}";; *) exit 1;; esac'
    helper.write_text(f"#!/bin/sh\n{script}\n")
    helper.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    file = tmp_path / "config.json"
    file.write_text(json.dumps({"credsStore": "test", "auths": {"ghcr.io": {}, **make_auths("gcr.io")}}))
    assert await node_logins("quay.io/app", file) == [Login("get", "s")]
    assert await node_logins("nginx", file) == [Login("", "", "https://index.docker.io/v1/")]
    assert await node_logins("gcr.io/app", file) == [Login("gcr.io", "p")]
    assert await node_logins("ghcr.io/app", file) == []


@pytest.mark.parametrize(
    ("reply", "logins"), [({"Username": "u", "Secret": "s"}, [Login("u", "s")]), ({}, []), ([], [])]
)
def test_a_helper_may_exit_without_reading_its_input(tmp_path, monkeypatch, reply, logins):
    helper = tmp_path / "docker-credential-test"
    helper.write_text(f"#!/bin/sh\necho '{json.dumps(reply)}'\n")
    helper.chmod(0o755)
    (tmp_path / "config.json").write_text('{"credsStore": "test"}')
    start_process = asyncio.create_subprocess_exec

    async def start_and_wait(*command, **options):
        process = await start_process(*command, **options)
        await process.wait()
        return process

    monkeypatch.setattr(asyncio, "create_subprocess_exec", start_and_wait)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    assert uvloop.run(node_logins("quay.io/app", tmp_path / "config.json")) == logins


@pytest.mark.real_loop
@pytest.mark.parametrize("text", ["{", "[]", '{"credsStore": "no-such-helper"}'])
async def test_an_unusable_configuration_gives_no_credentials(tmp_path: Path, text: str) -> None:
    (tmp_path / "config.json").write_text(text)
    assert await node_logins("quay.io/app", tmp_path / "config.json") == []
    assert await node_logins("quay.io/app", tmp_path / "missing.json") == []


@pytest.mark.parametrize("password", ["secret2020", "secret\\", "0"])
def test_a_password_keeps_its_last_characters(password: str) -> None:
    auth = base64.b64encode(f"user:{password}".encode()).decode()
    entries = read_logins({"a.io": {"auth": auth}, "b.io": {"username": "user", "password": password}})
    assert [entry.login.password for entry in entries] == [password, password]


def test_nul_padding_is_trimmed_from_the_password_in_auth() -> None:
    (entry,) = read_logins({"a.io": {"auth": base64.b64encode(b"user:\0secret\0\0").decode()}})
    assert entry.login.password == "secret"


@pytest.mark.parametrize("auth", [1, ["a"], "é"])
def test_an_auth_that_is_no_base64_text_is_unusable(auth) -> None:
    with pytest.raises(ValueError, match="expected base64 of user:password"):
        read_logins({"a.io": {"auth": auth}})
