from orchestrator.apiserver.http.limits.slow_readers import LargeResponse


def read_body(response):
    return b"".join(response.pieces) if isinstance(response, LargeResponse) else response.body
