"""What a client needs to reach a cluster."""

from typing import TYPE_CHECKING

import msgspec

if TYPE_CHECKING:
    from orchestrator.client.kubeconfig.plugin import CredentialPlugin


class ClusterAccess(msgspec.Struct, frozen=True):
    """A server and the credentials for it. Certificates and keys are PEM."""

    server: str
    namespace: str = "default"
    authority: bytes = b""
    insecure: bool = False
    certificate: bytes = b""
    key: bytes = b""
    token: str = ""
    token_file: str = ""
    """The path of a token file. It is read again for each request, because tokens in pods are rotated."""
    user: str = ""
    password: str = ""
    server_name: str = ""
    others: tuple[str, ...] = ()
    """More servers of the same cluster, used when ``server`` fails."""
    proxy: str = ""
    """The URL of an HTTP or SOCKS5 proxy."""
    plugin: CredentialPlugin | None = None
    """The program that supplies the token or the certificate; see ``resolve_credentials``."""
    impersonation: tuple[tuple[str, str], ...] = ()
    """The ``Impersonate-*`` headers of each request."""

    def rotate_servers(self) -> ClusterAccess:
        """A copy with the same credentials that tries the next server first."""
        if not self.others:
            return self
        return msgspec.structs.replace(self, server=self.others[0], others=(*self.others[1:], self.server))

    def resolve_credentials(self) -> ClusterAccess:
        """A copy with the current credentials of the plugin, if there is one. Blocks while the plugin runs.

        Raises ``KubeconfigError``.
        """
        if self.plugin is None:
            return self
        token, certificate, key, _ = self.plugin.fetch_credentials()
        return msgspec.structs.replace(self, token=token, certificate=certificate, key=key)

    def note_response(self, code: int) -> None:
        """After a response with the code 401, make the plugin run again for the next request."""
        if code == 401 and self.plugin is not None:
            self.plugin.discard_credentials(self.token, self.certificate)
