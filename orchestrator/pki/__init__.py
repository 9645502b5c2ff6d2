"""X.509 certificates.

| in reading order | |
|---|---|
| ``certificates`` | the cluster's CA, and its server and client certificates |
| ``signing`` | reads and signs certificate signing requests |
| ``member_identity`` | recognises the certificates of store members |
| ``self_issued`` | trusts server certificates whose subject equals the name of their issuer |
"""
