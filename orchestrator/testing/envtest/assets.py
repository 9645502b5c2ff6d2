"""The directory for ``KUBEBUILDER_ASSETS``: scripts named as the programs that envtest starts."""

import shlex
import shutil
import sys
from pathlib import Path

from orchestrator.testing.envtest import relay

PROGRAMS = {"etcd": ("--unsafe-no-fsync",), "kube-apiserver": ("--etcd-servers", "--secure-port")}
"""The programs, and the flags that their ``--help`` lists. envtest looks for flags that only some versions have."""
SERVER_SCRIPT = """#!/bin/sh
case " $* " in *" --help "*) printf '      %s\\n' {flags}; exit;; esac
exec {python} -I -S {relay} {program} {folder} "$@"
"""
KUBECTL_SCRIPT = """#!/bin/sh
exec {kubectl} "$@"
"""
FALLBACK_KUBECTL_SCRIPT = """#!/bin/sh
case "$1" in --kubeconfig=*) KUBECONFIG=${{1#*=}}; export KUBECONFIG; shift;; esac
exec {python} -m orchestrator.cli.main "$@"
"""
"""The script that replaces kubectl where none is installed. It runs ``podium``, which has most of the same commands."""


def write_assets(folder: Path) -> dict[str, str]:
    """Write the scripts to ``folder``. Returns the variables by which envtest finds them."""
    folder.mkdir()
    kubectl = shutil.which("kubectl") or ""
    values = {"python": sys.executable, "relay": relay.__file__, "folder": str(folder), "kubectl": kubectl}
    quoted = {name: shlex.quote(value) for name, value in values.items()}
    for program, flags in PROGRAMS.items():
        _write_script(folder / program, SERVER_SCRIPT.format(program=program, flags=" ".join(flags), **quoted))
    _write_script(folder / "kubectl", (KUBECTL_SCRIPT if kubectl else FALLBACK_KUBECTL_SCRIPT).format(**quoted))
    paths = {f"TEST_ASSET_{name.upper().replace('-', '_')}": str(folder / name) for name in (*PROGRAMS, "kubectl")}
    return {"KUBEBUILDER_ASSETS": str(folder), **paths}


def _write_script(path: Path, text: str) -> None:
    path.write_text(text)
    path.chmod(0o700)
