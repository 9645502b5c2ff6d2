"""Builds the manual. ``python -m tools.docs --help`` lists the commands.

``commands``, ``settings``, ``gates`` and ``api`` render the reference pages. ``committed`` writes the pages that are
committed, and ``site`` inserts the others while it builds the site.
"""
