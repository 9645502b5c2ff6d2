import pytest

from orchestrator.diagnostics.remedies.pull_errors import suggest_pull_remedy


@pytest.mark.parametrize(
    ("error", "advice"),
    [
        ('Get "http://127.0.0.1:5000/v2/": dial tcp 127.0.0.1:5000: connect: connection refused', "Start the registry"),
        ("dial tcp: lookup registry.example on [::1]:53: read: connection refused", "DNS server"),
        ("proxyconnect tcp: dial tcp 127.0.0.1:3128: connect: connection refused", "Check the proxy"),
        ("request canceled (Client.Timeout exceeded while awaiting headers)", "can reach the registry"),
        ("x509: certificate signed by unknown authority", "trust the registry"),
        ("http: server gave HTTP response to HTTPS client", "insecure registry"),
        ("toomanyrequests: You have reached your pull rate limit", "limits the rate"),
        ("received unexpected HTTP status: 503 Service Unavailable", "has a fault"),
        ("write /var/lib/docker/tmp/blob: no space left on device", "Free space"),
        ("no matching manifest for linux/amd64 in the manifest list entries", "architecture"),
        ("no basic auth credentials", "valid password"),
        ("manifest for timeout:1 not found: manifest unknown", "push the image"),
        ("pull access denied for app, repository does not exist", "name or tag, or set imagePullSecrets"),
    ],
)
def test_the_remedy_follows_from_the_error(error, advice):
    assert advice in suggest_pull_remedy(error)
