"""Chooses the remedy for a failed image pull. Container engines report the cause only as text. Pure."""

import re

UNKNOWN_REMEDY = "Correct the name or tag, or set imagePullSecrets if the registry wants a password."
REMEDIES = {
    r"no space left|disk quota exceeded": "Free space on the disk that holds the node's images.",
    r"too ?many ?requests|rate limit": (
        "The registry limits the rate of pulls. Wait, log in with imagePullSecrets, or set registryMirrors."
    ),
    r"x509: |failed to verify certificate": (
        "Make the node's container engine trust the registry's certificate, and check its name and expiry date."
    ),
    r"HTTP response to HTTPS client|does not look like a TLS handshake": (
        "Give the registry a TLS certificate, or list it as an insecure registry in the node's container engine."
    ),
    r"proxyconnect |proxy authentication": "Check the proxy of the node's container engine (HTTPS_PROXY and NO_PROXY).",
    r"no such host|lookup \S+ on |name resolution": (
        "Check the registry's host name, and that the node has a network and reaches a DNS server."
    ),
    r"connection refused": "Start the registry, or check that the node can reach it at this address and port.",
    r"no route to|is unreachable|connection reset|(i/o|handshake) timeout|timed out|(timeout|deadline) exceeded"
    r"|no progress for": (
        "Check that the node can reach the registry: its network, its firewall and the proxy of its container engine."
    ),
    r"internal server error|bad gateway|service unavailable|status(?: code)?:? 5\d\d": (
        "The registry has a fault. Wait, or read the registry's log."
    ),
    r"no matching manifest|no match for platform|no image found in": (
        "Use an image that was built for the node's architecture."
    ),
    r"insufficient UIDs": "Give the engine's user a larger range in /etc/subuid and /etc/subgid.",
    r"manifest unknown|: not found": "Correct the name or tag, or push the image to the registry.",
    r"no basic auth credentials|authentication required|401 unauthorized|username.{1,4}password": (
        "Set imagePullSecrets to a Secret with a valid password for this registry."
    ),
}
"""The first pattern that matches decides."""


def suggest_pull_remedy(error: str) -> str:
    return next((remedy for pattern, remedy in REMEDIES.items() if re.search(pattern, error, re.I)), UNKNOWN_REMEDY)
