"""Maps image names to programs of this machine: those that the user registered, and a few built-in ones."""

import sys
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from shutil import which

import msgspec

from orchestrator.kubelet.runtime.errors import ImageFailure, never_pull_error

BUILT_IN_FOLDER = Path(__file__).parent.parent / "images"
DEFAULT_REGISTRIES = ("docker.io/library/", "docker.io/")


class Program(msgspec.Struct, frozen=True):
    """What an image runs. ``argv`` is the entry point, which the command of a container replaces."""

    argv: tuple[str, ...]
    env: dict[str, str] = {}
    working_dir: str = ""
    shell: bool = False
    """Whether arguments may be a whole command, as for the image of busybox: ``sh -c date``, ``date``."""
    ignores_volumes: bool = False

    def build_argv(self, command: Sequence[str], args: Sequence[str]) -> list[str]:
        """What a container with this command and these arguments runs."""
        if command:
            return [*command, *args]
        if self.shell and args and (args[0].startswith("/") or "/" not in args[0]) and which(args[0]):
            return list(args)
        return [*self.argv, *args]


WEB = Program((sys.executable, "-I", "-S", str(BUILT_IN_FOLDER / "web.py")), {"PORT": "8080"}, ignores_volumes=True)
SHELL = Program(("/bin/sh",), shell=True)
PAUSE = Program(
    ("/bin/sh", "-c", "trap 'exit 0' TERM INT; while :; do sleep 3600 & wait $!; done"), ignores_volumes=True
)

BUILT_IN: Mapping[str, Program] = {
    "podium.dev/web": WEB,
    "podium/web": WEB,
    "podium.dev/sh": SHELL,
    "podium/sh": SHELL,
    "podium.dev/pause": PAUSE,
    "registry.k8s.io/pause": PAUSE,
}


class ImagePrograms:
    """The programs by image name. A lookup tries the full name first, then the name without tag or digest, then without
    the default registry. ``advise`` says how the node gets to real containers."""

    def __init__(
        self,
        programs: Mapping[str, Program] | None = None,
        advise: Callable[[], str] = lambda: "for real containers, choose the docker runtime",
    ) -> None:
        self._advise = advise
        self._programs = {**BUILT_IN, **(programs or {})}

    def programs(self) -> list[tuple[str, tuple[str, ...]]]:
        """Each known image name with its program and arguments."""
        return sorted((name, program.argv) for name, program in self._programs.items())

    def find(self, image: str) -> Program | None:
        for name in _candidate_names(image):
            if name in self._programs:
                return self._programs[name]
        return None

    def get(self, image: str, policy: str) -> Program:
        """The program of an image. Raises ``ImageFailure`` with advice for the user."""
        program = self.find(image)
        if program is not None:
            return program
        if policy == "Never":
            raise never_pull_error(image)
        built_in = ", ".join(sorted(BUILT_IN))
        raise ImageFailure(
            "ErrImagePull",
            f'the process runtime has no program for image "{image}": register one in the configuration '
            f"(images: {{{_candidate_names(image)[-1]}: [program, argument]}}), or use a built-in image ({built_in}); "
            f"{self._advise()}",
        )


def _candidate_names(image: str) -> list[str]:
    """The names under which an image may be registered, the most specific first."""
    bare = image.split("@", 1)[0]
    head, slash, last = bare.rpartition("/")
    bare = f"{head}{slash}{last.split(':', 1)[0]}"
    names = [image, bare]
    for registry in DEFAULT_REGISTRIES:
        names += [name.removeprefix(registry) for name in (image, bare) if name.startswith(registry)]
    return names
