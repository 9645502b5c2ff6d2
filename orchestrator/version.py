"""The version of Podium, and the version of Kubernetes that all its components report."""

__version__ = "0.1.0"
KUBERNETES_VERSION = "v1.37.2+podium"
