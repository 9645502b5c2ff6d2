"""Decodes and encodes the bodies of requests and responses as Kubernetes does. Pure.

In reading order:

- ``jsontext``, ``yamltext``: parse JSON and YAML
- ``yamlwriter``: writes YAML that Kubernetes reads back unchanged
- ``protobuf``, ``protobuf_writer``, ``wire``: read and write Kubernetes' protobuf format
- ``type_check``: checks a parsed object against its type, and prunes unknown fields
- ``decoding``: the slow path of that check, which reports Go's errors
- ``answers``: reads the answers of webhooks, issuers and plugins into structs
- ``zeros``: the zero values that Go writes for unset fields
"""
