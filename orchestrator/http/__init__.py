"""What every HTTP proxy in Podium needs: the headers that a hop keeps, and connections that switch protocols.
``spdy`` is the framing of exec, attach and port-forward, which the API server and the kubelet's ``cri`` runtime speak.
``server`` takes HTTP/1.1 and HTTP/2 on the same port; ``http2/`` has the latter.

Used by the ``proxy`` subresources and aggregated APIs of the API server, and by the routers of Ingresses and Gateways.
"""
