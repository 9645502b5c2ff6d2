"""Reads the logs of containers from a Docker engine.

In reading order: ``entries`` (pure: parses the stream), ``position`` (pure: where to resume), ``reader``,
``podman_file`` (follows Podman's own file).
"""
