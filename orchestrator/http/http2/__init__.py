"""HTTP/2 on asyncio, with the frames and states of the library h2. Imported when the first connection speaks it.

| module, in reading order | contents |
|---|---|
| ``body`` | the data that a peer sends in one stream |
| ``connection`` | a connection and its streams, for both sides: flow control, resets, GOAWAY |
| ``usage`` | the streams and bytes that the connections of one address hold together |
| ``server`` | hands each request to a handler of aiohttp |
| ``client`` | requests to servers that speak HTTP/2, with a shared connection for each |
"""
