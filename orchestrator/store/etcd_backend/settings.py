"""The settings for an etcd besides its addresses: TLS, authentication and compaction."""

from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import ssl


@dataclass(frozen=True, slots=True)
class EtcdSettings:
    """How to use an etcd. The files are read again when they are needed, so they can be replaced at any time."""

    ca_file: Path | None = None
    """The authorities that sign etcd's certificates. If None, those of the system are trusted."""
    cert_file: Path | None = None
    key_file: Path | None = None
    user: str = ""
    password_file: Path | None = None
    compact: bool | None = None
    """Whether to compact etcd, which removes the old revisions of all keys. If None, only while no other program uses
    it."""

    def list_tls_files(self) -> list[Path]:
        return [path for path in (self.ca_file, self.cert_file, self.key_file) if path is not None]

    def build_tls_context(self) -> ssl.SSLContext:
        """A context that verifies etcd's certificate and host name. Raises ``OSError``."""
        from orchestrator.pki.client_context import create_client_context

        context = create_client_context(self.ca_file)
        if self.cert_file is not None:
            # With an empty password an encrypted key is an error. Otherwise OpenSSL would ask at the terminal.
            context.load_cert_chain(self.cert_file, self.key_file, password="")
        return context

    def read_password(self) -> str:
        """The content of ``password_file`` without its final line break. Raises ``OSError``."""
        assert self.password_file is not None, "a user has a password file"
        return self.password_file.read_text(errors="replace").rstrip("\r\n")
