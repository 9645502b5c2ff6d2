"""Streams between a client and a pod: logs, exec, attach, port-forward and proxied requests.

``routes`` has the HTTP handlers. A handler finds the pod's kubelet through the API server (``locate``), opens a session
there with the messages of ``orchestrator.client.nodes.sessions`` and forwards bytes. ``sink`` is the API server's end
of a session, whose flow control limits the buffered data. The protocols towards the client are in ``logs``, ``ports``,
and for exec and attach in ``exec_attach`` with ``remote`` (WebSocket) and ``remote_spdy``. ``upgraded`` is a connection
that has switched to SPDY. ``control`` lets injected faults reach a stream.

The ``proxy`` subresources connect clients with HTTP servers in pods. The API server finds the pod's address
(``backends``, with the rules in ``addresses``). ``forward`` sends the request there and streams the response, with
``headers``, ``links`` and ``markup`` (redirects and links in HTML) and ``orchestrator.http.tunnel`` (WebSocket and
other upgrades). The package ``kubelets`` serves the documents of nodes.
"""
