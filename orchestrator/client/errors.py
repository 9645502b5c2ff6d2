"""Errors of a client, apart from ``StatusError``, which is the API server's own error response."""


class TransportError(Exception):
    """No reply arrived: the server is down, restarting or unreachable. A write may or may not have been applied."""

    def __init__(self, what: str, reason: str) -> None:
        super().__init__(f"{what}: expected a response of the API server, found {reason}")
        self.what = what
        self.reason = reason


class KubeconfigError(Exception):
    """A kubeconfig is missing, malformed or needs something that is not supported."""

    def __init__(self, path: str, expected: str, found: str) -> None:
        super().__init__(f"kubeconfig {path}: expected {expected}, found {found}")
        self.path = path


class CredentialPluginError(KubeconfigError):
    """The credential plugin of a kubeconfig has not supplied credentials."""

    def __init__(self, path: str, problem: str) -> None:
        Exception.__init__(self, f"kubeconfig {path}: {problem}")
        self.path = path
