"""The limits that all servers place on their clients' connections. ``docs/reference/limits.md`` lists the values.

| module, in reading order | contents |
|---|---|
| ``table`` | the limits of both protocols on a request, and the refusal beyond each |
| ``timeouts`` | how long a client may take for each part of a request, and a cheap timer for these limits |
| ``progress`` | tells a slow reader from a stalled reader |
| ``connections`` | counts the connections of a server by caller |
| ``tls`` | TLS with small buffers, so that the memory of a connection can be counted |
| ``refusal_log`` | logs why credentials were refused, at a limited rate |
| ``listener`` | accepts connections while the server has room for them |
| ``web_server`` | an aiohttp server that enforces these limits and the size of request heads |
"""
