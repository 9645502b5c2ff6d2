"""Blocking HTTP requests to an API server, for JSON documents and for streams of lines."""

import http.client
import selectors
import socket
import ssl
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import IO, Any
from urllib.parse import urlencode, urlsplit

import msgspec

from orchestrator.apimachinery.status_error import StatusError
from orchestrator.cli.clusters.alternatives import add_named_clusters
from orchestrator.cli.errors import CommandError
from orchestrator.client.credentials import create_tls_context, list_identity_headers
from orchestrator.client.errors import KubeconfigError
from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.client.kubeconfig.proxy import build_proxy_arguments
from orchestrator.client.watch_timeouts import WATCH_SECONDS, WATCH_SLACK_SECONDS

Object = dict[str, Any]
Query = Mapping[str, str | int | bool | None]
Headers = Any
"""An ``HTTPMessage``, in which a name can repeat. ``http.client`` accepts it although it is not a ``Mapping``."""

JSON = "application/json"
APPLY = "application/apply-patch+yaml"
MERGE = "application/merge-patch+json"
STRATEGIC = "application/strategic-merge-patch+json"
JSON_PATCH = "application/json-patch+json"
TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io,application/json"

REQUEST_SECONDS = 60.0
CHUNK_BYTES = 64 * 1024
MAX_LINE_BYTES = 8 * 2**20
"""Maximum size of one watch event; Kubernetes objects are much smaller."""

encode = msgspec.json.Encoder().encode
decode = msgspec.json.Decoder().decode


class ApiError(StatusError, CommandError):
    """A ``StatusError`` that ends the command, with its message on one line, unless the verb catches it."""

    def __str__(self) -> str:
        return format_status_message(self.status)


class ServerUnreachable(CommandError):
    """The server refuses connections or is not trusted, so further requests are pointless."""


def format_status_message(status: Object) -> str:
    """The message of a ``Status`` on one line; it names the object and the field."""
    message = " ".join(str(status.get("message") or "").split())
    return message or f"the server answered {status.get('code', 'an error')} {status.get('reason', '')}".strip()


class ApiConnection:
    """A connection to an API server, kept open between requests. Each stream opens its own connection."""

    def __init__(self, access: ClusterAccess, timeout_seconds: float = REQUEST_SECONDS) -> None:
        self.access = access
        self.warnings: list[str] = []
        """Texts of the ``Warning`` headers received so far."""
        self.prefix = ""
        """A prefix for request paths. ``remote.point_in_time`` sets it to read the cluster as it was at an earlier
        time."""
        self.first_response_seconds: float | None = None
        """If set, how long the response of a stream may take to begin."""
        self._timeout = timeout_seconds
        self._base_path = urlsplit(access.server).path
        """The path in the URL of a server behind a gateway, such as Rancher."""
        self._keepalive: http.client.HTTPConnection | None = None

    def get(self, path: str, query: Query | None = None, *, accept: str = JSON) -> Object:
        return self.request("GET", path, query, accept=accept)[1]

    def request(
        self,
        method: str,
        path: str,
        query: Query | None = None,
        body: Any = None,
        *,
        accept: str = JSON,
        content: str = JSON,
    ) -> tuple[int, Object]:
        """Send a request, and return the status code and the decoded body. Raises ``ApiError`` from code 400 on, and
        ``CommandError`` if there is no response."""
        payload = None if body is None else body if isinstance(body, bytes) else encode(body)
        code, data = self._exchange(method, path + format_query(query), payload, self._build_headers(accept, content))
        return code, decode_response_body(data, code)

    def get_fields[T](self, path: str, query: Query, fields: type[T]) -> T:
        """GET a document, and decode only what the struct ``fields`` declares. Raises as ``request``."""
        _, data = self._exchange("GET", path + format_query(query), None, self._build_headers(JSON, JSON))
        try:
            return msgspec.json.decode(data, type=fields)
        except msgspec.DecodeError as error:
            raise CommandError(f"the server's response for {path} is invalid: {error}") from error

    def upload(self, path: str, file: Path) -> bytes:
        """POST a file without a timeout, and return the response. Raises the same errors as ``request``."""
        headers = self._build_headers(JSON, "application/octet-stream")
        headers["Content-Length"] = str(file.stat().st_size)
        connection = self._connect_with_failover(None)
        with file.open("rb") as content:
            response = self._send_request(connection, "POST", path, content, headers)
        with response:
            data = self._read_body(response)
        if response.status >= 400:
            raise ApiError(decode_response_body(data, response.status))
        return data

    def get_text(self, path: str, query: Query | None = None) -> str:
        """GET a response that may not be JSON, as text."""
        with self.open_stream(path, query) as response:
            return self._read_body(response).decode(errors="replace")

    def open_stream(self, path: str, query: Query | None = None, *, accept: str = JSON) -> http.client.HTTPResponse:
        """GET a streamed response that only ``timeoutSeconds`` limits; the caller closes it. Raises as ``request``."""
        headers, seconds = self._build_headers(accept, JSON), (query or {}).get("timeoutSeconds")
        silence_seconds = max(int(seconds), WATCH_SECONDS) + WATCH_SLACK_SECONDS if seconds else None
        connection = self._connect_with_failover(self.first_response_seconds or silence_seconds)
        response = self._send_request(connection, "GET", self.prefix + path + format_query(query), None, headers)
        self.access.note_response(response.status)
        if connection.sock is not None:
            connection.sock.settimeout(silence_seconds)
            connection.sock.close()  # The socket stays open until the response is closed too.
        if response.status >= 400:
            raise ApiError(decode_response_body(response.read(), response.status))
        self._record_warnings(response)
        return response

    def watch_events(self, path: str, query: Query | None = None, *, accept: str = JSON) -> Iterator[Object]:
        """Watch events until the server ends the watch or the connection stalls. An ERROR event raises ``ApiError``."""
        with (
            self.open_stream(path, {**(query or {}), "watch": True}, accept=accept) as response,
            suppress(TimeoutError),
        ):
            for line in iter_response_lines(response):
                event: Object = decode(line)
                if event["type"] == "ERROR":
                    raise ApiError(event["object"])
                yield event

    def close(self) -> None:
        if self._keepalive is not None:
            self._keepalive.close()
            self._keepalive = None

    def refresh_credentials(self) -> ClusterAccess:
        """Run the credential plugin, if there is one and its credentials have expired. Raises ``CommandError``."""
        try:
            access = self.access.resolve_credentials()
        except KubeconfigError as error:
            raise CommandError(str(error)) from error
        if access.certificate != self.access.certificate:
            self.close()
        self.access = access
        return access

    def _build_headers(self, accept: str, content: str) -> Headers:
        headers = http.client.HTTPMessage()
        common = [("Accept", accept), ("Content-Type", content), ("User-Agent", "podium")]
        for name, value in (*common, *list_identity_headers(self.refresh_credentials())):
            headers[name] = value.encode().decode("latin-1")  # ``http.client`` writes Latin-1; servers read UTF-8.
        return headers

    def _exchange(self, method: str, url: str, payload: bytes | None, headers: Headers) -> tuple[int, bytes]:
        response = self._send_on_keepalive(method, self.prefix + url, payload, headers)
        data = self._read_body(response)
        self.access.note_response(response.status)
        self._record_warnings(response)
        if response.status >= 400:
            raise ApiError(decode_response_body(data, response.status))
        return response.status, data

    def _send_on_keepalive(
        self, method: str, url: str, payload: bytes | None, headers: Headers
    ) -> http.client.HTTPResponse:
        """Send on the open connection. If the server had closed it, a GET is retried once on a new connection."""
        if self._keepalive is not None and _is_closed_by_server(self._keepalive):
            self.close()
        if self._keepalive is not None:
            try:
                self._keepalive.request(method, self._base_path + url, payload, headers)
                return self._keepalive.getresponse()
            except (http.client.RemoteDisconnected, BrokenPipeError, ConnectionResetError) as failure:
                self.close()
                if method != "GET":
                    raise CommandError(f"{self.access.server} closed the connection; try again") from failure
            except (OSError, http.client.HTTPException) as failure:
                self.close()
                raise self._build_error(failure) from failure
        connection = self._connect_with_failover(self._timeout)
        response = self._send_request(connection, method, url, payload, headers)
        self._keepalive = connection
        return response

    def _send_request(
        self,
        connection: http.client.HTTPConnection,
        method: str,
        url: str,
        payload: bytes | IO[bytes] | None,
        headers: Headers,
    ) -> http.client.HTTPResponse:
        try:
            connection.request(method, self._base_path + url, payload, headers)
            return connection.getresponse()
        except (OSError, http.client.HTTPException) as failure:
            connection.close()
            raise self._build_error(failure) from failure

    def _read_body(self, response: http.client.HTTPResponse) -> bytes:
        try:
            return response.read()
        except (OSError, http.client.HTTPException) as failure:
            self.close()
            raise self._build_error(failure) from failure

    def _build_error(self, failure: Exception) -> CommandError:
        if isinstance(failure, ssl.SSLCertVerificationError):
            reason, advice = (
                f"its certificate is not trusted: {failure.verify_message}",
                "is this the right kubeconfig?",
            )
        elif isinstance(failure, TimeoutError):
            reason, advice = f"no response within {self._timeout:g} s", "`podium status` shows its health"
        elif type(failure) is http.client.BadStatusLine:
            reason, advice = "its response broke off", "`podium status` shows its health"
        else:
            reason = (
                (failure.strerror if isinstance(failure, OSError) else "") or str(failure) or type(failure).__name__
            )
            advice = add_named_clusters("`podium up` starts a cluster, --kubeconfig selects another")
        is_lasting = isinstance(failure, ConnectionRefusedError | ssl.SSLCertVerificationError | socket.gaierror)
        message = f"cannot reach {self.access.server}: {reason.lower()}; {advice}"
        return ServerUnreachable(message) if is_lasting else CommandError(message)

    def _connect_with_failover(self, timeout: float | None) -> http.client.HTTPConnection:
        """Connect to the first reachable server; if there is none, return an unopened connection to the last one."""
        for _ in self.access.others:
            connection = self._create_connection(timeout)
            try:
                connection.connect()
                return connection
            except OSError:
                connection.close()
                self.access = self.access.rotate_servers()
        return self._create_connection(timeout)

    def _create_connection(self, timeout: float | None) -> http.client.HTTPConnection:
        try:
            return ServerConnection(self.access, timeout)
        except ssl.SSLError as error:
            raise CommandError(f"a certificate or key in the kubeconfig is invalid: {error.reason or error}") from error

    def _record_warnings(self, response: http.client.HTTPResponse) -> None:
        for value in response.headers.get_all("Warning") or ():
            text = value.partition('"')[2].rpartition('"')[0].replace('\\"', '"')
            if text and text not in self.warnings:
                self.warnings.append(text)


class ServerConnection(http.client.HTTPConnection):
    """A connection to ``access.server``, with the TLS settings and through the proxy of ``access``."""

    def __init__(self, access: ClusterAccess, timeout: float | None) -> None:
        self._tls = create_tls_context(access)
        self._proxy = access.proxy
        self.default_port = http.client.HTTPS_PORT if self._tls else http.client.HTTP_PORT
        parts = urlsplit(access.server)
        super().__init__(parts.hostname or "", parts.port or self.default_port, timeout=timeout)

    def connect(self) -> None:
        if self._proxy:
            self._connect_through_proxy()
            return
        super().connect()
        if self._tls is not None:
            self.sock = self._tls.wrap_socket(self.sock, server_hostname=self.host)

    def _connect_through_proxy(self) -> None:
        from python_socks import ProxyError
        from python_socks.sync.v2 import Proxy

        try:
            stream = Proxy(**build_proxy_arguments(self._proxy)).connect(self.host, self.port, self._tls, self.timeout)
        except ProxyError as error:
            raise ConnectionError(f"the proxy failed: {error}") from error
        self.sock = stream.socket
        self.sock.settimeout(self.timeout)


def format_query(query: Query | None) -> str:
    """The query string with its question mark. Omits parameters that are None, False or empty."""
    if not query:
        return ""
    parameters = {
        name: "true" if value is True else value
        for name, value in query.items()
        if value is not None and value is not False and value != ""
    }
    return f"?{urlencode(parameters)}" if parameters else ""


def decode_response_body(data: bytes, code: int) -> Object:
    """The decoded body; a ``Status`` with the raw text if a proxy or broken server returned anything but an object."""
    try:
        document = decode(data) if data else {}
    except msgspec.DecodeError:
        document = None
    if isinstance(document, dict) and (code < 400 or document.get("kind") == "Status"):
        return document
    text = " ".join(data[:200].decode(errors="replace").split())
    return {"kind": "Status", "code": code, "message": f"the server answered {code}: {text or 'nothing'}"}


def iter_response_lines(response: http.client.HTTPResponse, *, keep_all: bool = False) -> Iterator[bytes]:
    """Yield the lines of a chunked response as they arrive. With ``keep_all``, also yield empty lines and a last line
    without a newline."""
    rest = b""
    while chunk := response.read1(CHUNK_BYTES):
        *complete_lines, rest = (rest + chunk).split(b"\n")
        if len(rest) > MAX_LINE_BYTES:
            raise CommandError(f"expected an event of at most {MAX_LINE_BYTES} bytes, found a longer line")
        yield from (line for line in complete_lines if line or keep_all)
    if rest and keep_all:
        yield rest


def _is_closed_by_server(connection: http.client.HTTPConnection) -> bool:
    """Whether the server has closed an idle connection, which is the only way for the connection to become readable."""
    if connection.sock is None:
        return False
    with selectors.DefaultSelector() as selector:
        selector.register(connection.sock, selectors.EVENT_READ)
        return bool(selector.select(0))
