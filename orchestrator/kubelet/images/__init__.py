"""The images of a node, and the credentials for private registries.

In reading order: ``credentials`` (pure: finds those for an image), ``node_credentials`` (from ``docker login``),
``manager`` (lists, loads and removes images).
"""
