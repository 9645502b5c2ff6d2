"""Copies to and from a container, whose commands run in a directory of this machine."""

import os
import subprocess
import tarfile
from pathlib import Path
from typing import IO, Any, cast

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.verb.containers.cp import (
    ContainerExecutor,
    RemotePath,
    download_from_container,
    parse_remote_path,
    upload_to_container,
)


class LocalExecutor:
    def __init__(self, folder: Path) -> None:
        self.folder = folder

    def run(self, command: list[str], source: IO[bytes] | None = None, sink: IO[bytes] | None = None) -> str | None:
        stdin = source.read() if source is not None else b""
        result = subprocess.run(command, input=stdin, cwd=self.folder, capture_output=True, check=False)
        if sink is not None:
            sink.write(result.stdout)
        return None if result.returncode == 0 else result.stderr.decode() or "failed"


@pytest.fixture
def there(tmp_path: Path) -> Path:
    (tmp_path / "there").mkdir()
    return tmp_path / "there"


def run_copy(function: Any, container_root: Path, source: Path | str, target: Path | str, tmp_path: Path) -> None:
    with (tmp_path / "archive").open("w+b") as archive:
        function(cast("ContainerExecutor", LocalExecutor(container_root)), source, target, archive)


def test_a_path_of_a_pod_has_its_name_before_a_colon() -> None:
    assert parse_remote_path("web-1:/tmp/a:b") == RemotePath("", "web-1", "/tmp/a:b")
    assert parse_remote_path("prod/web-1:logs") == RemotePath("prod", "web-1", "logs")
    assert parse_remote_path("./a:b") is parse_remote_path("/a:b") is parse_remote_path("plain") is None
    for text in (":x", "web-1:", "prod/:x"):
        with pytest.raises(CommandError, match="expected POD:PATH"):
            parse_remote_path(text)


def test_a_file_gets_the_name_of_the_target(tmp_path: Path, there: Path) -> None:
    (tmp_path / "grüße 1.txt").write_text("hi")
    run_copy(upload_to_container, there, tmp_path / "grüße 1.txt", "other name", tmp_path)
    assert (there / "other name").read_text() == "hi"
    run_copy(download_from_container, there, "other name", tmp_path / "back", tmp_path)
    assert (tmp_path / "back").read_text() == "hi"


def test_a_directory_goes_into_one_that_exists(tmp_path: Path, there: Path) -> None:
    source = tmp_path / "site"
    (source / "deep").mkdir(parents=True)
    (source / "deep" / "page").write_text("x")
    (source / "link").symlink_to("deep/page")
    os.link(source / "deep" / "page", source / "second")
    (there / "www").mkdir()
    run_copy(upload_to_container, there, source, "www", tmp_path)
    run_copy(upload_to_container, there, source, "fresh", tmp_path)
    assert (there / "www" / "site" / "link").read_text() == (there / "fresh" / "deep" / "page").read_text() == "x"
    (tmp_path / "out").mkdir()
    run_copy(download_from_container, there, "www/site/", tmp_path / "out", tmp_path)
    run_copy(download_from_container, there, "www/site", tmp_path / "new", tmp_path)
    run_copy(download_from_container, there, ".", tmp_path / "all", tmp_path)
    assert (tmp_path / "all" / "fresh" / "deep" / "page").read_text() == "x"
    assert (tmp_path / "out" / "site" / "second").read_text() == (tmp_path / "new" / "second").read_text() == "x"


def test_a_missing_path_is_named(tmp_path: Path, there: Path) -> None:
    with pytest.raises(CommandError, match=r"cannot read .*nope: No such file"):
        run_copy(upload_to_container, there, tmp_path / "nope", "x", tmp_path)
    with pytest.raises(CommandError, match="cannot read nope: "):
        run_copy(download_from_container, there, "nope", tmp_path / "x", tmp_path)
    (tmp_path / "file").write_text("")
    with pytest.raises(CommandError, match="cannot write no/folder/x: "):
        run_copy(upload_to_container, there, tmp_path / "file", "no/folder/x", tmp_path)


def test_a_copy_from_a_container_whose_commands_only_succeed_names_the_cause(tmp_path, there, monkeypatch) -> None:
    monkeypatch.setattr(LocalExecutor, "run", lambda *arguments, **options: None)
    with pytest.raises(CommandError, match="cannot read file: tar printed nothing"):
        run_copy(download_from_container, there, "file", tmp_path / "x", tmp_path)


def test_links_that_leave_the_copy_and_special_files_are_skipped(tmp_path, there, capsys):
    (there / "conf").mkdir()
    (there / "conf" / "main").write_text("x")
    for name, target in {"absolute": "/etc", "beside": "../other", "inside": "main"}.items():
        (there / "conf" / name).symlink_to(target)
    os.mkfifo(there / "conf" / "pipe")
    run_copy(download_from_container, there, "conf", tmp_path / "copy", tmp_path)
    assert sorted(path.name for path in (tmp_path / "copy").iterdir()) == ["inside", "main"]
    assert capsys.readouterr().err.count("warning: skipping") == 3


@pytest.mark.parametrize("name", ["conf/../other", "conf-other", "conf/../../other"])
def test_a_container_writes_nothing_outside_of_the_target(tmp_path, there, monkeypatch, name):
    def send_archive(executor, command, sink):
        with tarfile.open(fileobj=sink, mode="w") as archive:
            archive.addfile(tarfile.TarInfo(name))

    monkeypatch.setattr(LocalExecutor, "run", send_archive)
    with pytest.raises(CommandError, match="outside the destination"):
        run_copy(download_from_container, there, "conf", tmp_path / "in" / "copy", tmp_path)
    assert not list(tmp_path.rglob("*other"))
