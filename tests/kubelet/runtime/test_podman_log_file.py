"""Following the file in which Podman keeps a container's log."""

from contextlib import closing

import pytest

from orchestrator.kubelet.runtime.docker.logs.podman_file import PodmanLogFile, follow_log_file
from orchestrator.kubelet.runtime.runtime import LogOptions


def format_lines(*numbers):
    return "".join(f"1970-01-01T00:00:{number:02}.000000000+00:00 stdout F {number}\n" for number in numbers)


def read_text(file):
    return b"".join(entry.text for batch in iter(file.read_entries, None) for entry in batch)


def test_lines_that_were_written_just_before_a_rotation_are_read(tmp_path):
    path, successor = tmp_path / "ctr.log", tmp_path / "ctr.log.tmp"
    path.write_text(format_lines(1, 2)[:-5])
    with closing(PodmanLogFile(str(path))) as file:
        assert read_text(file) == b"1\n"
        path.write_text(format_lines(1, 2, 3))
        successor.write_text(format_lines(4))
        successor.replace(path)
        assert read_text(file) == b"2\n3\n4\n"


@pytest.mark.slow
@pytest.mark.real_loop
@pytest.mark.parametrize(
    ("options", "expected"),
    [({}, b"1\n2\n3\n4\n"), ({"tail_lines": 0}, b"4\n"), ({"tail_lines": 1}, b"3\n4\n"), ({"since": 2}, b"2\n3\n4\n")],
)
async def test_a_followed_log_ends_with_the_last_line_of_the_container(tmp_path, options, expected):
    path = tmp_path / "ctr.log"
    path.write_text(format_lines(1, 2, 3))

    async def write_and_end():
        path.write_text(format_lines(1, 2, 3, 4))
        return True

    with closing(PodmanLogFile(str(path))) as file:
        batches = follow_log_file(file, LogOptions(follow=True, **options), write_and_end)
        assert b"".join([entry.text async for batch in batches for entry in batch]) == expected
