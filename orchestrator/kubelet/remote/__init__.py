"""Stands for the kubelet of a node on another machine, which it reaches at the HTTPS port of that kubelet.

``kubelet`` is an actor that answers the same messages as a local kubelet, so the API server does not know the
difference. ``client`` finds and authenticates the port; ``stream`` is one session over a WebSocket.
"""
