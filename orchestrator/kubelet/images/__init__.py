"""The images of a node, and the credentials for private registries.

In reading order: ``credentials`` (pure: finds those for an image), ``node_credentials`` (from ``docker login``),
``provider`` (provides the image of a container) with ``pull_records`` (which pods may use a pulled image),
``manager`` (lists, loads and removes images).
"""
