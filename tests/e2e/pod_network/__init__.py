"""The same tests of Services and NetworkPolicies for root, for the group ``docker``, and on rootless Podman."""
