"""The formats of HTTP bodies. Inside the server, objects are MessagePack.

| in the order of a request | |
|---|---|
| ``negotiation`` | parses ``Content-Type`` and ``Accept`` |
| ``bodies`` | converts request bodies from JSON, YAML or protobuf |
| ``responses`` | encodes a response in the requested format |
| ``shards`` | limits a list or a watch to the shard that the client asks for |
| ``lists``, ``sliced_list`` | encode a list in slices |
| ``tables`` | responses as ``Table`` |
| ``list_cache``, ``object_cache`` | cache the encoded items of unchanged lists, and encoded objects |
| ``kept_encodings`` | the encodings of all current objects of a large kind |
| ``forms``, ``json_cache``, ``protobuf`` | encode a stored object or its metadata as JSON or protobuf |
| ``conversion`` | converts other responses from JSON to YAML and protobuf |
| ``metrics_protobuf`` | ``/metrics`` in the protobuf format of Prometheus |
| ``gzip_stream`` | compresses large responses and the initial objects of a watch |
"""
