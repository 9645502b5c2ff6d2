"""Formats objects for people and scripts: tables, YAML, JSON, JSONPath, and a spinner for slow requests.

Called by ``cli/verb``. Pure except for the last three modules. In reading order: ``rows`` (the server's Table format),
``custom_columns``, ``sorting`` (``--sort-by``), ``output`` (``-o``), ``event_rows``, ``usage``, ``results``,
``progress``, ``progress_line``.
"""
