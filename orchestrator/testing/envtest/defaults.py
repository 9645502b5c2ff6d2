"""The settings of ``podium test`` for every API server that envtest starts."""

from collections.abc import Mapping
from typing import NamedTuple


class EnvtestDefaults(NamedTuple):
    flags: Mapping[str, str]
    """Flags of kube-apiserver, which the flags of a suite extend or override."""
    controllers: str
    """``none``, ``gc`` or ``all``."""
