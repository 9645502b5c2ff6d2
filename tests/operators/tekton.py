"""Tekton Pipelines by its own manifests, as its release tool ``ko`` puts them together."""

import re
import subprocess

from tests.e2e.daemon import Daemon
from tests.e2e.images import IMAGE
from tests.operators.building import GoModule, import_image

MODULE = GoModule("github.com/tektoncd/pipeline", "v1.16.0")
PROGRAMS = ("controller", "webhook", "entrypoint", "nop", "workingdirinit")
SHELL = "tekton.dev/shell:1"
"""For scripts. Its user is not root, because Tekton demands that."""
FOLDERS = ("100-namespace", "", "300-crds")


def install(cluster: Daemon) -> None:
    """Install Tekton. Its webhook makes its own certificates, and then serves defaults, validation and conversion."""
    for program in PROGRAMS:
        import_image(_image_name(program), MODULE.program(f"cmd/{program}"), f"/ko-app/{program}")
    dockerfile = f"FROM {IMAGE}\nUSER 65532\n".encode()
    subprocess.run(
        ["docker", "build", "--quiet", "--tag", SHELL, "-"], input=dockerfile, check=True, capture_output=True
    )
    files = [path for folder in FOLDERS for path in sorted((MODULE.folder() / "config" / folder).glob("*.yaml"))]
    manifest = "\n---\n".join(path.read_text() for path in files)
    manifest = re.sub(r"ko://\S+/cmd/([a-z]+)", lambda match: _image_name(match[1]), manifest)
    cluster.apply(re.sub(r"cgr\.dev/chainguard/busybox@\w+:\w+", SHELL, manifest))
    for name in ("webhook", "controller"):
        cluster.kubectl(
            "-n", "tekton-pipelines", "rollout", "status", f"deployment/tekton-pipelines-{name}", "--timeout=120s"
        )


def _image_name(program: str) -> str:
    return f"tekton.dev/{program}:{MODULE.version}"
