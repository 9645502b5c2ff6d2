"""The formats of HTTP bodies. Inside the server, objects are MessagePack.

| in the order of a request | |
|---|---|
| ``negotiation`` | parses ``Content-Type`` and ``Accept`` |
| ``bodies`` | converts request bodies from JSON, YAML or protobuf |
| ``responses`` | encodes a response in the requested format |
| ``shards`` | limits a list or a watch to the shard that the client asks for |
| ``sliced_list`` | the JSON of a list, in slices |
| ``tables`` | responses as ``Table`` or ``PartialObjectMetadata`` |
| ``conversion``, ``protobuf`` | responses in YAML and protobuf; watches in protobuf |
| ``metrics_protobuf`` | ``/metrics`` in the protobuf format of Prometheus |
| ``gzip_stream`` | compresses the initial objects of a watch |
| ``json_cache``, ``list_cache`` | cache the JSON of objects and of long lists |
"""
