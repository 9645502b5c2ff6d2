"""Loads a certificate and its key from memory into a TLS context."""

import ssl
import tempfile
from pathlib import Path


def load_certificate_and_key(context: ssl.SSLContext, pem: bytes) -> None:
    """OpenSSL reads keys only from files, so ``pem`` is briefly written to a private directory.

    A temporary file would not do, because Windows cannot open it a second time while it is open.
    """
    with tempfile.TemporaryDirectory(prefix="podium-") as folder:
        path = Path(folder, "credentials.pem")
        path.write_bytes(pem)
        context.load_cert_chain(path, password=b"")  # Without a password, OpenSSL prompts for that of an encrypted key.
