"""The OpenAPI documents of the served resources, and types from the OpenAPI schemas of custom resources. Pure.

In reading order:

- ``documents``: the documents of versions 2 and 3
- ``paths``, ``components``: their operations and their schemas
- ``protobuf``: the document of version 2 in protobuf
- ``custom_types``: the opposite direction, from the schema of a custom resource to a type
"""
