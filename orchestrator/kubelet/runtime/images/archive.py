"""Builds the built-in images as archives in the format of ``docker save``. Blocking.

The same files always give the same image ID, so daemons that share an engine may build an image at the same time.
"""

import io
import json
import os
import platform
import sysconfig
import tarfile
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path, PurePosixPath
from typing import Any

from orchestrator.apimachinery.architectures import name_architecture
from orchestrator.kubelet.runtime.cri.oci import ARCHIVE_MANIFEST, single_layer_image
from orchestrator.kubelet.runtime.docker.mirrors import add_default_tag, qualify_image_name
from orchestrator.kubelet.runtime.docker.pause import build_pause_archive
from orchestrator.kubelet.runtime.images.host_files import find_programs, list_python_files, list_shared_libraries

TOOLS = (
    *("sh", "awk", "base64", "basename", "cat", "chmod", "cp", "curl", "cut", "date", "dd", "df", "dirname", "du"),
    *("echo", "env", "expr", "false", "find", "getent", "grep", "head", "hostname", "id", "ln", "ls", "mkdir", "mv"),
    *("printenv", "printf", "rm", "sed", "seq", "sleep", "sort", "stat", "tail", "tar", "tee", "test", "timeout"),
    *("touch", "tr", "true", "uname", "wc", "xargs"),
)
"""The programs that ``podium/sh`` and ``podium/web`` have in ``/bin``, if this machine has them."""
SHELL_ENTRYPOINT = ("/bin/sh", "-c", 'command -v -- "${1:--}" >/dev/null && exec "$@"; exec sh "$@"', "sh")
"""Runs the arguments as a command if they name a program, and otherwise passes them to the shell."""
WEB_SCRIPT = Path(__file__).with_name("web.py")
ACCOUNT_FILES = {"/etc/passwd": b"root:x:0:0::/:/bin/sh\n", "/etc/group": b"root:x:0:\n"}

Contents = tuple[bytes, dict[str, Any]]
"""The only layer of an image, and the image's settings, such as ``Entrypoint``."""


def build_image_archive(image: str) -> bytes:
    """The archive of the built-in image named ``image``. Raises ``OSError`` or ``ValueError``."""
    layer, settings = BUILDERS[image.rpartition("/")[2].partition(":")[0]]()
    config = single_layer_image(layer, name_architecture(platform.machine()), settings).parts[0].open().read()
    tag = add_default_tag(qualify_image_name(image))
    manifest = [{"Config": "config.json", "RepoTags": [tag], "Layers": ["layer.tar"]}]
    return _pack_files({ARCHIVE_MANIFEST: json.dumps(manifest).encode(), "config.json": config, "layer.tar": layer})


def _build_shell() -> Contents:
    return _build_layer([]), {"Entrypoint": SHELL_ENTRYPOINT, "Env": ["PATH=/bin"]}


def _build_web_server() -> Contents:
    python, modules = list_python_files(WEB_SCRIPT)
    # Python finds its standard library by this file, and its extension modules by this directory.
    library = sysconfig.get_path("stdlib")
    landmarks = {f"{os.path.realpath(library)}/lib-dynload/.keep": b""}
    files = [python, *modules, f"{os.path.realpath(library)}/os.py"]
    layer = _build_layer(files, {"/web.py": WEB_SCRIPT.read_bytes(), **landmarks})
    settings = {"Entrypoint": [python, "-I", "-S", "-B", "/web.py"], "Env": ["PATH=/bin", "PORT=8080"]}
    return layer, settings | {"ExposedPorts": {"8080/tcp": {}}}


def _build_pause() -> Contents:
    return build_pause_archive(name_architecture(platform.machine())), {"Entrypoint": ["/pause"]}


BUILDERS: Mapping[str, Callable[[], Contents]] = {"sh": _build_shell, "web": _build_web_server, "pause": _build_pause}


def _build_layer(host_files: Iterable[str], generated_files: Mapping[str, bytes] | None = None) -> bytes:
    """A root file system with the tools, ``host_files``, and the libraries that they need."""
    programs = find_programs(TOOLS)
    paths = sorted({*programs.values(), *host_files})
    files = {path: Path(path).read_bytes() for path in (*paths, *list_shared_libraries(paths))}
    links = {f"/bin/{name}": path for name, path in programs.items() if f"/bin/{name}" not in files}
    return _pack_files({**files, **ACCOUNT_FILES, **(generated_files or {})}, links, writable_directories=["/tmp"])


def _pack_files(
    files: Mapping[str, bytes], links: Mapping[str, str] | None = None, *, writable_directories: Iterable[str] = ()
) -> bytes:
    """A tar archive in which every user may read and run every file."""
    directories = {
        str(parent): 0o755 for path in (*files, *(links or ())) for parent in PurePosixPath(path).parents[:-1]
    }
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        for path, mode in sorted((directories | dict.fromkeys(writable_directories, 0o1777)).items()):
            tar.addfile(_build_entry(path, type=tarfile.DIRTYPE, mode=mode))
        for path, content in files.items():
            tar.addfile(_build_entry(path, size=len(content), mode=0o755), io.BytesIO(content))
        for path, target in (links or {}).items():
            tar.addfile(_build_entry(path, type=tarfile.SYMTYPE, linkname=target))
    return buffer.getvalue()


def _build_entry(path: str, **attributes: Any) -> tarfile.TarInfo:
    entry = tarfile.TarInfo(path.lstrip("/"))
    for name, value in attributes.items():
        setattr(entry, name, value)
    return entry
