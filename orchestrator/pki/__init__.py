"""X.509 certificates, and the keys of a cluster over the years.

| in reading order | |
|---|---|
| ``certificates`` | creates authorities, server certificates and client certificates, and writes key files |
| ``inspection`` | reads certificates, and decides whether a certificate must be renewed |
| ``keyring`` | the authorities and token keys that all members share, and their rotation |
| ``key_directory`` | the directory ``pki/``: checks, repairs and renews its files |
| ``client_context`` | creates the TLS context of every client |
| ``tls`` | the TLS contexts of servers, and certificates that exist only in memory |
| ``loading`` | loads a certificate and its key from memory into a TLS context |
| ``signing_keys`` | tells controllers about rotations |
| ``signing`` | reads and signs certificate signing requests |
| ``member_identity`` | recognises the certificates of store members |
| ``recovery`` | the token by which a node proves that it holds an expired certificate |
| ``jwk`` | converts keys for signing and verifying tokens |
| ``self_issued`` | trusts server certificates whose subject equals the name of their issuer |
| ``system_time`` | reads the machine's clock, whatever a test has patched |
| ``errors`` | the error for an unusable key |

``cryptography`` is imported inside functions, because it takes 12 MB of memory that most starts do not need.
"""
