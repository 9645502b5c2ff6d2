"""HTTP/2 on asyncio, with the frames and states of the library h2. Imported when the first connection speaks it.

| module, in reading order | contents |
|---|---|
| ``header_coding``, ``frames`` | HPACK, and the state machine of h2 |
| ``body`` | the data that a peer sends in one stream |
| ``connection`` | a connection and its streams, for both sides: flow control, resets, GOAWAY |
| ``usage`` | the streams and bytes that the connections of one caller hold together |
| ``lingering`` | discards the rest of an upload after its response |
| ``request_head``, ``server_stream``, ``server`` | hand each request to a handler of aiohttp |
| ``client`` | requests to servers that speak HTTP/2, with a shared connection for each |
"""
