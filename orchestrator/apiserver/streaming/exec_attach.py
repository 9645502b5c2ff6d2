"""What exec and attach have in common over all protocols: the request to the kubelet, and the result for the client."""

from collections.abc import Mapping

from aiohttp import web
from multidict import MultiMapping

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.limits import is_decimal
from orchestrator.apiserver.frontend_messages import PodLocation
from orchestrator.apiserver.http.query import parse_boolean
from orchestrator.apiserver.streaming.sink import KubeletSession
from orchestrator.client.nodes.sessions import OpenAttach, OpenExec, SessionFinished

FLAGS = ("stdin", "stdout", "stderr", "tty")
NAMES = dict(zip(FLAGS, FLAGS, strict=True))
"""The query parameter for each flag of exec and attach. The kubelet's API uses other names."""


def parse_connect_options(query: MultiMapping[str], kind: str) -> Object:
    """The options object of a CONNECT request for admission, such as ``PodExecOptions``. It has only the fields that
    are set, and no ``container``."""
    if kind == "portforward":
        ports = [int(port) for text in query.getall("ports", []) for port in text.split(",") if is_decimal(port)]
        return {"ports": ports} if ports else {}
    if kind not in ("exec", "attach"):
        return {}
    options: Object = {name: True for name in FLAGS if name in query and parse_boolean(query[name])}
    command = query.getall("command", []) if kind == "exec" else []
    return options | ({"command": command} if command else {})


def build_open_message(
    request: web.BaseRequest, located: PodLocation, session: KubeletSession, kind: str, names: Mapping[str, str]
) -> OpenExec | OpenAttach:
    query = request.query
    flags = {flag: name in query and parse_boolean(query[name]) for flag, name in names.items()}
    if not any(flags[name] for name in ("stdin", "stdout", "stderr")):
        raise errors.bad_request("you must specify at least 1 of stdin, stdout, stderr")
    if kind == "attach":
        return OpenAttach(located.pod_uid, located.container, session.sink, **flags)
    command = query.getall("command", [])
    if not command:
        raise errors.bad_request("you must specify at least one command for the container")
    return OpenExec(located.pod_uid, located.container, command, session.sink, **flags)


def build_exit_status(frame: SessionFinished) -> Object:
    if frame.error:
        message = f"Internal error occurred: {frame.error}"
        causes = {"causes": [{"message": frame.error}]}
        return {
            "metadata": {},
            "status": "Failure",
            "message": message,
            "reason": "InternalError",
            "details": causes,
            "code": 500,
        }
    if not frame.exit_code:
        return {"metadata": {}, "status": "Success"}
    code = frame.exit_code
    return {
        "metadata": {},
        "status": "Failure",
        "message": f"command terminated with non-zero exit code: exit status {code}",
        "reason": "NonZeroExitCode",
        "details": {"causes": [{"reason": "ExitCode", "message": str(code)}]},
    }
