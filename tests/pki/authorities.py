"""Authorities as users bring them: made by OpenSSL, with an end date."""

import subprocess
from pathlib import Path

from orchestrator.pki.certificates import CertKeyPair

KEY_OPTIONS = {"rsa": ["rsa:2048"], "ec": ["ec", "-pkeyopt", "ec_paramgen_curve:P-384"], "ed25519": ["ed25519"]}


def create_authority(folder: Path, name: str, *, key: str = "ec", days: int = 3650, issuer: str = "") -> CertKeyPair:
    """Write ``NAME.crt`` and ``NAME.key``. The certificate of ``issuer``, also in ``folder``, is appended."""
    folder.mkdir(parents=True, exist_ok=True)
    command = ["openssl", "req", "-x509", "-nodes", "-newkey", *KEY_OPTIONS[key], "-days", str(days)]
    command += ["-subj", f"/CN=own {name}", "-keyout", f"{name}.key", "-out", f"{name}.crt"]
    command += ["-addext", "subjectKeyIdentifier=" + name.encode().hex(), "-addext", "keyUsage=critical,keyCertSign"]
    command += ["-addext", "authorityKeyIdentifier=none"]
    command += ["-CA", f"{issuer}.crt", "-CAkey", f"{issuer}.key"] if issuer else []
    subprocess.run(command, cwd=folder, check=True, capture_output=True)
    if issuer:
        with (folder / f"{name}.crt").open("ab") as file:
            file.write((folder / f"{issuer}.crt").read_bytes())
    return CertKeyPair.load(folder, name)
