"""Requests that change nothing: ``get``, ``list`` (with ``paging``), ``watch``, ``resource_metrics`` and
``components``.

``selection`` parses the selectors of a request. ``filtering`` tests the events of a watch that the store cannot select.
"""
