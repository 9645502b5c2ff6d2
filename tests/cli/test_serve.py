"""The options of ``podium store serve``."""

import argparse
from pathlib import Path

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.store import serve
from orchestrator.cluster.membership import format_store_name, load_member_tls

THREE = "1=10.0.0.1:2380,2=10.0.0.2:2380,3=10.0.0.3:2380"


def parse_options(folder: Path, *arguments: str) -> argparse.Namespace:
    parser = argparse.ArgumentParser()
    serve.arguments(parser)
    parsed = parser.parse_args(arguments)
    parsed.data_dir = folder
    return parsed


def test_a_single_store_needs_no_keys(tmp_path: Path) -> None:
    config = serve.build_store_config(parse_options(tmp_path))
    assert (config.member, config.members, format_store_name(config)) == (0, {}, "local")
    assert not (tmp_path / "pki").exists()


def test_members_have_keys_of_one_authority(tmp_path: Path) -> None:
    keys = tmp_path / "keys"
    for number in (1, 2):
        data = tmp_path / str(number)
        arguments = ("--member", str(number), "--members", THREE, "--authority", str(keys))
        config = serve.build_store_config(parse_options(data, *arguments))
        assert config.members[3] == "tcp://10.0.0.3:2380"
        assert format_store_name(config) == f"member-{number}"
        assert load_member_tls(data / "pki", number).context(server=True)
        assert (data / "pki" / "ca.crt").read_bytes() == (keys / "ca.crt").read_bytes()
        assert not (data / "pki" / "ca.key").exists()


def test_a_member_that_has_its_keys_needs_no_authority(tmp_path: Path) -> None:
    arguments = ("--member", "1", "--members", THREE)
    serve.build_store_config(parse_options(tmp_path, *arguments, "--authority", str(tmp_path / "keys")))
    before = sorted(path.name for path in (tmp_path / "pki").iterdir())
    serve.build_store_config(parse_options(tmp_path, *arguments))
    assert sorted(path.name for path in (tmp_path / "pki").iterdir()) == before


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (["--member", "4", "--members", THREE], "expected them to name member 4"),
        (["--members", THREE], "expected them to name member 0"),
        (["--member", "1", "--members", "one=10.0.0.1:2380"], "expected NUMBER=HOST:PORT"),
        (["--member", "1", "--members", "1=10.0.0.1"], "expected NUMBER=HOST:PORT, found '1=10.0.0.1'"),
    ],
)
def test_invalid_members_are_a_one_line_error(tmp_path: Path, words: list[str], said: str) -> None:
    with pytest.raises(CommandError, match=said) as refused:
        serve.run(parse_options(tmp_path, *words))
    assert refused.value.exit_code == 2
