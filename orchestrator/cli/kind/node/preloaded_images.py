"""A step of the node image's build: puts the images that every cluster needs into containerd's store."""

import io
import json
import re
import shutil
import struct
import subprocess
import tarfile
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path

from orchestrator.kubelet.runtime.cri.oci import OciImage, single_layer_image
from orchestrator.kubelet.runtime.docker.pause import build_pause_archive

COREDNS_NAME_FILE = Path("/kind/coredns-image")
"""Has the name of CoreDNS' image, if the store has that image."""
SANDBOX_IMAGE = "registry.k8s.io/pause:3.6"
AUTHORITIES = "/etc/ssl/certs/ca-certificates.crt"
BIND_CAPABILITY = struct.pack("<5I", 0x02000001, 1 << 10, 0, 0, 0).decode()
"""The file capability ``cap_net_bind_service=ep``, which the program has in CoreDNS' own image."""


def main() -> None:
    architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
    pause = single_layer_image(build_pause_archive(architecture), architecture, {"Entrypoint": ["/pause"]})
    images = {SANDBOX_IMAGE: pause}
    if program := shutil.which("coredns"):
        version = re.findall(r"[\d.]+", subprocess.check_output([program, "-version"], text=True))[0]
        name, settings = f"registry.k8s.io/coredns/coredns:v{version}", {"Entrypoint": ["/coredns"], "User": "65532"}
        images[name] = single_layer_image(_build_coredns_layer(program), architecture, settings)
        COREDNS_NAME_FILE.write_text(name)
    with tempfile.TemporaryDirectory() as folder:
        _write_archive(Path(folder, "images.tar"), images)
        _import_archive(Path(folder, "images.tar"))


def _import_archive(archive: Path) -> None:
    """Both versions of containerd read the store that Debian's version writes. Unpacking would need privileges."""
    config, address = archive.with_name("config.toml"), f"--address={archive.with_name('socket')}"
    config.write_text('version = 2\ndisabled_plugins = ["io.containerd.grpc.v1.cri"]\n')
    options = [address, f"--config={config}", f"--state={archive.with_name('state')}", "--log-level=error"]
    with subprocess.Popen(["/usr/bin/containerd", *options]) as server:
        try:
            while server.poll() is None and not archive.with_name("socket").exists():
                time.sleep(0.05)
            client = ["/usr/bin/ctr", address, "--namespace=k8s.io"]
            subprocess.run([*client, "images", "import", "--no-unpack", archive], check=True)
        finally:
            server.terminate()


def _build_coredns_layer(program: str) -> bytes:
    def add_capability(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        entry.pax_headers = {"SCHILY.xattr.security.capability": BIND_CAPABILITY}
        return entry

    with tarfile.open(fileobj=(buffer := io.BytesIO()), mode="w", dereference=True) as layer:
        layer.add(program, "coredns", filter=add_capability)
        layer.add(AUTHORITIES)
    return buffer.getvalue()


def _write_archive(target: Path, images: Mapping[str, OciImage]) -> None:
    """The archive has the OCI image layout."""
    manifests = [
        image.manifest.descriptor() | {"annotations": {"io.containerd.image.name": name}}
        for name, image in images.items()
    ]
    files = {
        "oci-layout": b'{"imageLayoutVersion": "1.0.0"}',
        "index.json": json.dumps({"schemaVersion": 2, "manifests": manifests}).encode(),
    }
    for image in images.values():
        files |= {
            f"blobs/{blob.digest.replace(':', '/')}": blob.open().read() for blob in (image.manifest, *image.parts)
        }
    with tarfile.open(target, "w") as archive:
        for path, content in files.items():
            entry = tarfile.TarInfo(path)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))


if __name__ == "__main__":
    main()
