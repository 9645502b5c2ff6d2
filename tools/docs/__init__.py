"""Builds the generated parts of the documentation site.

``hooks`` (called by MkDocs) inserts the output of ``commands``, ``settings``, ``gates`` and ``api`` into the
reference pages.
"""
