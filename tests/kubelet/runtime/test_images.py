"""What a container runs, by the program of its image, its command and its arguments."""

import pytest

from orchestrator.kubelet.runtime.process.images import ImagePrograms, Program


@pytest.mark.parametrize(
    ("image", "command", "args", "argv"),
    [
        ("podium/sh", [], [], ["/bin/sh"]),
        ("podium/sh", [], ["-c", "date"], ["/bin/sh", "-c", "date"]),
        ("podium/sh", [], ["sh", "-c", "date"], ["sh", "-c", "date"]),
        ("podium/sh", [], ["/bin/ls", "-l"], ["/bin/ls", "-l"]),
        ("podium/sh", [], ["no-such-program.sh"], ["/bin/sh", "no-such-program.sh"]),
        ("podium/sh", [], ["bin/ls"], ["/bin/sh", "bin/ls"]),
        ("podium/sh", ["echo"], ["sh"], ["echo", "sh"]),
        ("own", [], ["sh"], ["/bin/own", "sh"]),
    ],
)
def test_a_shell_takes_a_command(image: str, command: list[str], args: list[str], argv: list[str]) -> None:
    images = ImagePrograms({"own": Program(("/bin/own",))})
    assert images.get(image, "Never").build_argv(command, args) == argv
