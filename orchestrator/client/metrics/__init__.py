"""The metrics of the components that use the API.

In reading order: ``components`` (samples, histograms and the registry of a process), ``queues`` (``workqueue_*``),
``exposition`` (Prometheus' text format).
"""
