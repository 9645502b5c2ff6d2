"""The archive format: what a volume keeps, and which archives are refused."""

import io
import os
import socket
import stat
import subprocess
import tarfile

import msgspec
import pytest

from orchestrator.cli.backup.errors import BackupError
from orchestrator.cli.backup.manifest import MANIFEST_FILE, Manifest
from orchestrator.cli.backup.packing import CHUNK_BYTES, compress_archive, pack_bytes, pack_volume
from orchestrator.cli.backup.unpacking import unpack_archive
from tests.e2e.binaries import needs_program

MANIFEST = Manifest(version="1", created=0.0, volumes=True)
OWNER = (4711, 70000) if os.geteuid() == 0 else (os.geteuid(), os.getegid())
SPARSE_NAME = os.fsdecode(b"sparse-\xff" + b"x" * 150)


def build_archive(chunks, manifest=MANIFEST):
    return b"".join(compress_archive([*pack_bytes(MANIFEST_FILE, msgspec.json.encode(manifest)), *chunks]))


def unpack(data, target):
    target.mkdir()
    return unpack_archive(io.BytesIO(data), target)


def describe_tree(root):
    def describe_entry(path):
        status = path.lstat()
        content = os.readlink(path) if path.is_symlink() else path.read_bytes() if path.is_file() else None
        return status.st_mode, status.st_uid, status.st_gid, status.st_nlink, round(status.st_mtime, 3), content

    return {path.relative_to(root): describe_entry(path) for path in (root, *root.rglob("*"))}


@pytest.fixture
def volume(tmp_path):
    root = tmp_path / "volume"
    (root / "read-only" / "empty").mkdir(parents=True)
    (root / "program").write_bytes(b"data")
    (root / "empty").touch()
    os.chown(root / "program", *OWNER)
    (root / "program").chmod(0o4750)
    os.utime(root / "program", (1e9, 1e9))
    os.link(root / "program", root / "read-only" / "same")
    (root / "absolute").symlink_to("/etc/absent")
    (root / "outside").symlink_to(tmp_path)
    os.mkfifo(root / "fifo")
    with (root / SPARSE_NAME).open("wb") as file:
        file.seek(CHUNK_BYTES)
        file.write(b"middle")
        file.truncate(4 * CHUNK_BYTES)
    (root / "read-only").chmod(0o555)
    root.chmod(0o2777)
    return root


def test_a_volume_keeps_owners_modes_times_links_and_holes(volume, tmp_path):
    assert unpack(build_archive(pack_volume("claims/v", volume)), tmp_path / "out") == MANIFEST
    assert describe_tree(tmp_path / "out/claims/v") == describe_tree(volume)
    assert (tmp_path / "out/claims/v" / SPARSE_NAME).stat().st_blocks <= (volume / SPARSE_NAME).stat().st_blocks


def test_a_terabyte_of_holes_is_not_read(tmp_path):
    (tmp_path / "volume").mkdir()
    with (tmp_path / "volume/disk").open("wb") as file:
        file.truncate(1 << 40)
    (tmp_path / "volume/next").write_text("next")
    unpack(build_archive(pack_volume("claims/v", tmp_path / "volume")), tmp_path / "out")
    assert (tmp_path / "out/claims/v/disk").stat().st_size == 1 << 40
    assert (tmp_path / "out/claims/v/next").read_text() == "next"


def test_extended_attributes_are_kept(volume, tmp_path):
    try:
        os.setxattr(volume / "empty", "user.binary", b"\xff\0")
    except OSError:
        pytest.skip("the file system has no extended attributes")
    unpack(build_archive(pack_volume("claims/v", volume)), tmp_path / "out")
    assert os.getxattr(tmp_path / "out/claims/v/empty", "user.binary") == b"\xff\0"


@needs_program("tar")
def test_tar_reads_an_archive(volume, tmp_path):
    archive = build_archive(pack_volume("claims/v", volume))
    subprocess.run(["tar", "-xzpf", "-", "-C", tmp_path], input=archive, check=True, capture_output=True)
    assert describe_tree(tmp_path / "claims/v") == describe_tree(volume)


def test_files_may_change_while_they_are_archived(tmp_path, monkeypatch):
    root = tmp_path / "volume"
    root.mkdir()
    for name in ("a-shrinks", "b-vanishes", "c-becomes-a-link", "d-stays"):
        (root / name).write_text("12345")
    monkeypatch.chdir(root)
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind("socket")
    chunks = pack_volume("claims/v", root)
    headers = [next(chunks), next(chunks)]
    (root / "a-shrinks").write_text("12")
    (root / "b-vanishes").unlink()
    (root / "c-becomes-a-link").unlink()
    (root / "c-becomes-a-link").symlink_to("d-stays")
    unpack(build_archive([*headers, *chunks]), tmp_path / "out")
    contents = {str(path): entry[-1] for path, entry in describe_tree(tmp_path / "out/claims/v").items()}
    assert contents == {".": None, "a-shrinks": b"12\0\0\0", "c-becomes-a-link": "d-stays", "d-stays": b"12345"}


def test_every_truncation_and_every_changed_byte_is_refused(tmp_path):
    archive = build_archive(pack_bytes("pki/ca.key", b"key"))
    gzip_header_bytes = 10  # The header has the time and the operating system, which no checksum covers.
    truncated = [archive[:size] for size in range(0, len(archive), 7)]
    changed = [
        archive[:index] + bytes([archive[index] ^ 0xFF]) + archive[index + 1 :]
        for index in range(gzip_header_bytes, len(archive), 7)
    ]
    for number, damaged in enumerate([*truncated, *changed]):
        try:
            unpack(damaged, tmp_path / str(number))
        except BackupError:
            continue
        assert damaged in changed, "a change may only affect bits that the decompression ignores"
        assert (tmp_path / str(number) / "pki/ca.key").read_bytes() == b"key"


def build_member(name, kind=tarfile.REGTYPE, link="", mode=0o644):
    header = tarfile.TarInfo(name)
    header.type, header.linkname, header.mode = kind, link, mode
    return header.tobuf()


@pytest.mark.parametrize(
    ("members", "message"),
    [
        ([("../outside/new",)], "unsafe path"),
        ([("{outside}/new",)], "unsafe path"),
        ([("claims/v/link", tarfile.SYMTYPE, "{outside}"), ("claims/v/link/new",)], "parent is not a directory"),
        ([("claims/v/link", tarfile.SYMTYPE, "{outside}/file"), ("claims/v/link",)], "twice"),
        ([("claims/v/link", tarfile.LNKTYPE, "{outside}/file")], "unsafe link"),
        ([("claims/v/link", tarfile.LNKTYPE, "claims/v/../../../outside/file")], "unsafe link"),
        ([("pki/ca.key",), ("claims/v/link", tarfile.LNKTYPE, "pki/ca.key")], "unsafe link"),
        ([("claims/v", tarfile.SYMTYPE, "{outside}")], "outside the volumes"),
        ([("pki", tarfile.SYMTYPE, "{outside}")], "outside the volumes"),
        ([("claims/v/null", tarfile.CHRTYPE)], "device"),
    ],
)
def test_an_archive_cannot_reach_outside_the_target(tmp_path, members, message):
    outside = tmp_path / "outside"
    outside.mkdir()
    (outside / "file").write_text("precious")
    before = describe_tree(outside)
    fields = [[part.format(outside=outside) if isinstance(part, str) else part for part in row] for row in members]
    with pytest.raises(BackupError, match=message):
        unpack(build_archive(build_member(*row) for row in fields), tmp_path / "out")
    assert describe_tree(outside) == before


def test_a_file_outside_the_volumes_is_never_setuid(tmp_path):
    unpack(build_archive([build_member("pki/program", mode=0o4755)]), tmp_path / "out")
    assert stat.S_IMODE((tmp_path / "out/pki/program").stat().st_mode) == 0o755


def test_a_newer_format_is_refused(tmp_path):
    with pytest.raises(BackupError, match="has format 2, but this version reads 1"):
        unpack(build_archive([], {"format": 2}), tmp_path / "out")
