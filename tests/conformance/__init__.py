"""Runs the conformance suite of Kubernetes against Podium. ``docs/reference/conformance.md`` says how, and with what result."""
