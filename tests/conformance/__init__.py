"""Runs the conformance suite of Kubernetes against Podium. See ``docs/reference/conformance.md``."""
