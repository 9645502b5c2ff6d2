"""The files of variables to which ``fileKeyRef`` refers."""

from pathlib import Path

import pytest

from orchestrator.kubelet.container_config.env_file import parse_env_file, read_volume_file, resolve_file_key_ref
from orchestrator.kubelet.runtime.errors import RuntimeFailure


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("A='1'\nB='2'", [("A", "1"), ("B", "2")]),
        ("\n  # note\n\t A='it is $A' # why\n", [("A", "it is $A")]),
        ("A='one\n\n two'\nB=''\n", [("A", "one\n\n two"), ("B", "")]),
        ("A= 'x'\nB='2'\n", [("A", ""), ("B", "2")]),
        ("", []),
    ],
)
def test_values_are_in_single_quotes(text: str, expected: list[tuple[str, str]]) -> None:
    assert list(parse_env_file(text)) == expected


@pytest.mark.parametrize("text", ["A", "A ='1'", "='1'", "A=1", 'A="1"', "A='1", "A='1'2"])
def test_other_lines_are_errors_that_name_the_line(text: str) -> None:
    with pytest.raises(ValueError, match="line 2"):
        list(parse_env_file(f"B='0'\n{text}\n"))


def test_a_missing_key_or_file_is_an_error_unless_it_is_optional() -> None:
    reference = {"volumeName": "v", "path": "a.env", "key": "A"}
    for text in ("B='1'", None):
        with pytest.raises(RuntimeFailure, match=r"a\.env"):
            resolve_file_key_ref(reference, {("v", "a.env"): text})
        assert resolve_file_key_ref({**reference, "optional": True}, {("v", "a.env"): text}) is None


def test_a_link_out_of_the_volume_is_refused(tmp_path: Path) -> None:
    volume = tmp_path / "volume"
    volume.mkdir()
    (tmp_path / "secret").write_text("A='1'")
    (volume / "a.env").symlink_to("../secret")
    with pytest.raises(RuntimeFailure, match="leads out of the volume"):
        read_volume_file(volume, "a.env")
    (volume / "b.env").write_text("B='2'")
    assert (read_volume_file(volume, "b.env"), read_volume_file(volume, "c.env")) == ("B='2'", None)


def test_a_path_that_the_file_system_refuses_fails_the_container(tmp_path):
    with pytest.raises(RuntimeFailure, match="cannot be read"):
        read_volume_file(tmp_path, "a\0b")
