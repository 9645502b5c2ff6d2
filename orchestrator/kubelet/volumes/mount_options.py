"""The ``mountOptions`` of a volume that is a directory of the machine. Its bind mount can only be read-only. Pure."""

from collections.abc import Iterator, Mapping, Sequence

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.support import RuntimeSupport

WITHOUT_EFFECT = ("rw", "defaults", "bind", "")
"""The options that ask for what every bind mount has."""
PROTECTIONS = ("exec", "suid", "dev")
"""With the prefix ``no``, these options protect the machine or the pod from the files of a volume."""


def asks_for_read_only(options: Sequence[str]) -> bool:
    return _is_selected(options, "ro", opposite="rw")


def check_protections(volume_name: str, options: Sequence[str]) -> None:
    """Raise ``RuntimeFailure`` if the options ask for a protection that the volume would not get."""
    if missing := ", ".join(f"no{name}" for name in PROTECTIONS if _is_selected(options, f"no{name}", opposite=name)):
        raise RuntimeFailure(
            "FailedMount",
            f'persistentvolume "{volume_name}" is a directory of the machine, which cannot be mounted with {missing}; '
            "change the mountOptions of the volume and of its class",
        )


def describe_ignored_options(options_by_volume: Mapping[str, Sequence[str]], support: RuntimeSupport) -> Iterator[str]:
    known = WITHOUT_EFFECT if "containers.volumeMounts.readOnly" in support.unenforced else (*WITHOUT_EFFECT, "ro")
    for name, options in options_by_volume.items():
        if ignored := ", ".join(option for option in _split_options(options) if option not in known):
            yield f'Volume "{name}" is a directory of the machine, so these mountOptions have no effect: {ignored}'


def _is_selected(options: Sequence[str], name: str, *, opposite: str) -> bool:
    """As for the program ``mount``, the last of an option and its opposite counts."""
    return [option for option in _split_options(options) if option in (name, opposite)][-1:] == [name]


def _split_options(options: Sequence[str]) -> list[str]:
    return [option.strip() for option in ",".join(options).split(",")]
