"""The options of ``podium up`` for the Kubernetes version, gates, APIs, plugins and tokens."""

import argparse

import pytest

from orchestrator.cli import last_start, up
from orchestrator.cluster.errors import ConfigError


def parse_options(*arguments):
    parser = argparse.ArgumentParser()
    up.arguments(parser)
    return parser.parse_args(map(str, arguments))


def test_a_start_without_options_repeats_the_version_after_a_move(tmp_path):
    first, moved = tmp_path / "first", tmp_path / "moved"
    first.mkdir()
    (first / "tokens.csv").write_text("token,jane,1\n")
    gates = ("--feature-gates", "EnvFiles=true", "--feature-gates", "HostnameOverride=true")
    options = parse_options("--kubernetes-version", "1.34", *gates, "--token-auth-file", first / "tokens.csv")
    last_start.save_start_options(first, last_start.extract_start_options(options))
    first.rename(moved)
    _, config = up.resolve_start_options(parse_options("--data-dir", moved))
    assert config.apiserver == {
        "emulated-version": "1.34",
        "feature-gates": "EnvFiles=true,HostnameOverride=true",
        "token-auth-file": str(moved / "tokens.csv"),
    }


def test_an_error_names_the_option():
    with pytest.raises(ConfigError, match="--kubernetes-version: expected a Kubernetes version"):
        up.build_cluster_config(parse_options("--kubernetes-version", "1.2"))
