"""What a program on this machine needs to serve admission webhooks: a port, and a certificate with its authority."""

import base64
import datetime
import shutil
import ssl
import tempfile
import weakref
from pathlib import Path

from orchestrator.apimachinery.encoded import Object
from orchestrator.cluster.host.ports import find_free_port
from orchestrator.embedding.https_setup import HOST, RAM_DIRECTORIES, find_writable_folder
from orchestrator.pki.certificates import make_ca, make_serving_cert
from orchestrator.pki.system_time import read_system_time


class WebhookServing:
    """Where webhooks are served, for the server and for the configurations that name it.

    The files are deleted with this object.
    """

    def __init__(self, port: int = 0) -> None:
        self.host = HOST
        self.port = port or find_free_port()
        folder = Path(tempfile.mkdtemp(prefix="podium-webhooks-", dir=find_writable_folder(RAM_DIRECTORIES)))
        weakref.finalize(self, shutil.rmtree, folder, ignore_errors=True)
        now = datetime.datetime.fromtimestamp(read_system_time(), datetime.UTC)
        authority = make_ca(now, "podium-webhooks")
        make_serving_cert(authority, now, (HOST, "localhost")).save(folder, "webhooks")
        self.certfile, self.keyfile = folder / "webhooks.crt", folder / "webhooks.key"
        self.cafile = folder / "ca.crt"
        self.cafile.write_bytes(authority.certificate)

    def context(self) -> ssl.SSLContext:
        """The TLS context for the server."""
        tls_context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls_context.load_cert_chain(self.certfile, self.keyfile)
        return tls_context

    def client_config(self, path: str = "") -> Object:
        """The ``clientConfig`` of a webhook that is served at ``path``."""
        bundle = base64.b64encode(self.cafile.read_bytes()).decode()
        return {"url": f"https://{self.host}:{self.port}/{path.removeprefix('/')}", "caBundle": bundle}
