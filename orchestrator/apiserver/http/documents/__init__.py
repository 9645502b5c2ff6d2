"""The documents that the server publishes about itself.

| module | |
|---|---|
| ``server_documents`` | discovery, OpenAPI, version, health checks and process metrics |
| ``field_descriptions`` | the texts of built-in fields in the OpenAPI documents |
"""
