"""Streams between a client and a pod: logs, exec, attach, port-forward.

``routes`` has the HTTP handlers. A handler finds the pod's kubelet through the API server (``locate``), opens a session
there with the messages of ``orchestrator.client.nodes.sessions`` and forwards bytes. ``sink`` is the API server's end
of a session; ``logs``, ``remote`` (exec, attach) and ``ports`` implement the protocols towards the client;
``forwarding.spdy`` is the framing of older clients and of port-forward. The flow control of a session limits the
buffered data.

The ``proxy`` subresources connect clients with HTTP servers in pods. The API server finds the pod's address
(``backends``, with the rules in ``addresses``). ``forward`` sends the request there and streams the response, with
``headers``, ``links`` and ``markup`` (redirects and links in HTML) and ``forwarding.switched`` (WebSocket and other
upgrades). The package ``kubelets`` serves the documents of nodes.
"""
