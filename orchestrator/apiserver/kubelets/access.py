"""Decides who may use a kubelet's port, as the Kubernetes kubelet does: by reviews of the API server.

A client has a certificate of the cluster's CA or a bearer token; nobody is anonymous. The path of a request decides
which subresource of the Node the client needs permission for.
"""

from aiohttp import web

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.authentication.authenticator import (
    describe_certificate,
    get_certificate_seconds_left,
    read_certificate_identity,
)
from orchestrator.client.client import Client
from orchestrator.client.kinds import Kind
from orchestrator.http.limits.connections import ConnectionTable
from orchestrator.http.limits.web_server import log_refused_login

TOKENREVIEWS = Kind("authentication.k8s.io", "v1", "tokenreviews", "TokenReview", namespaced=False)
ACCESSREVIEWS = Kind("authorization.k8s.io", "v1", "subjectaccessreviews", "SubjectAccessReview", namespaced=False)
VERBS = {"GET": "get", "POST": "create", "PUT": "update", "PATCH": "patch", "DELETE": "delete"}
SUBRESOURCES = {
    "pods": ("pods", "proxy"),
    "runningpods": ("pods", "proxy"),
    "healthz": ("healthz", "proxy"),
    "configz": ("configz", "proxy"),
    "stats": ("stats",),
    "metrics": ("metrics",),
    "logs": ("log",),
}
"""The Node subresources to authorize, by the first segment of the path. Permission for one of them is enough."""


async def check_kubelet_access(
    client: Client, node: str, request: web.BaseRequest, connections: ConnectionTable
) -> web.Response | None:
    """The error response if the request is not allowed, else None. ``client`` is the kubelet's API client."""
    verb = VERBS.get(request.method, "")
    subresources = SUBRESOURCES.get(request.path.strip("/").partition("/")[0], ("proxy",))
    attributes = {"verb": verb, "version": "v1", "resource": "nodes", "name": node}
    reviews = [{"resourceAttributes": attributes | {"subresource": name}} for name in subresources]
    description = f"verb={verb}, resource=nodes, subresource(s)=[{' '.join(subresources)}]"
    return await _check_access(client, request, connections, reviews, description)


async def check_path_access(
    client: Client, request: web.BaseRequest, connections: ConnectionTable
) -> web.Response | None:
    """The error response unless the client has the permission for the request's path at the API server."""
    verb = request.method.lower()
    review = {"nonResourceAttributes": {"verb": verb, "path": request.path}}
    return await _check_access(client, request, connections, [review], f"verb={verb}, path={request.path}")


async def _check_access(
    client: Client, request: web.BaseRequest, connections: ConnectionTable, reviews: list[Object], description: str
) -> web.Response | None:
    user = await _authenticate_user(client, request)
    if user is None:
        return web.Response(status=401, text="Unauthorized")
    if request.transport is not None and not connections.identify(request.transport, user["username"]):
        refusal = web.Response(status=429, text="Too many open connections\n")
        refusal.force_close()
        return refusal
    for review in reviews:
        if await _is_allowed(client, user, review):
            return None
    return web.Response(status=403, text=f"Forbidden (user={user['username']}, {description})\n")


async def _authenticate_user(client: Client, request: web.BaseRequest) -> Object | None:
    """The verified user of a request; None if it has no valid credentials."""
    certificate = request.transport.get_extra_info("peercert") if request.transport else None
    if certificate and get_certificate_seconds_left(certificate) < 0:
        log_refused_login(request, f"{describe_certificate(certificate)} expired at {certificate['notAfter']}")
        request.protocol.close()  # The client's next connection may present a renewed certificate.
        return None
    identity = read_certificate_identity(certificate) if certificate else None
    if identity is not None:
        return {"username": identity.user, "uid": identity.uid, "groups": list(identity.groups)}
    scheme, _, token = request.headers.get("Authorization", "").partition(" ")
    if scheme.lower() != "bearer" or not token.strip():
        log_refused_login(request, "no bearer token or client certificate names a user")
        return None
    status = (await client.create(TOKENREVIEWS, {"spec": {"token": token.strip()}}))["status"]
    user: Object | None = status["user"] if status.get("authenticated") else None
    if user is None:
        log_refused_login(request, status.get("error") or "the API server does not know the bearer token")
    return user


async def _is_allowed(client: Client, user: Object, review: Object) -> bool:
    spec = review | {"user": user["username"], "groups": user.get("groups") or []}
    spec |= {name: user[name] for name in ("uid", "extra") if user.get(name)}
    return bool((await client.create(ACCESSREVIEWS, {"spec": spec}))["status"]["allowed"])
