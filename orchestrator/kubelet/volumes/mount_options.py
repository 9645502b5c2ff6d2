"""The ``mountOptions`` of a volume that is a directory of the machine. Its bind mount can only be read-only. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from orchestrator.kubelet.support import RuntimeSupport

WITHOUT_EFFECT = ("rw", "defaults", "bind", "")
"""The options that ask for what every bind mount has."""


def asks_for_read_only(options: Sequence[str]) -> bool:
    """As for the program ``mount``, the last of ``ro`` and ``rw`` counts."""
    return [option for option in _split_options(options) if option in ("ro", "rw")][-1:] == ["ro"]


def describe_ignored_options(options_by_volume: Mapping[str, Sequence[str]], support: RuntimeSupport) -> Iterator[str]:
    known = WITHOUT_EFFECT if "containers.volumeMounts.readOnly" in support.unenforced else (*WITHOUT_EFFECT, "ro")
    for name, options in options_by_volume.items():
        if ignored := ", ".join(option for option in _split_options(options) if option not in known):
            yield f'Volume "{name}" is a directory of the machine, so these mountOptions have no effect: {ignored}'


def _split_options(options: Sequence[str]) -> list[str]:
    return [option.strip() for option in ",".join(options).split(",")]
