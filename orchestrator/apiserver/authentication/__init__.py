"""Authentication: finds the user who sent an HTTPS request.

| in reading order | |
|---|---|
| ``credentials`` | reads credentials and impersonation from the headers |
| ``request_authenticator`` | tries the methods below for a request, and checks impersonation |
| ``impersonation`` | the permissions that impersonation needs, with and without constraints |
| ``authenticator`` | client certificates, ServiceAccount tokens and anonymous access |
| ``tokens``, ``key_files`` | sign and verify the tokens of ServiceAccounts |
| ``node_recovery`` | lets a node whose certificate has expired request a new certificate |
| ``bootstrap_tokens`` | tokens in Secrets, with which new nodes request their certificate |
| ``sessions`` | login links and sessions of the web page |
| ``configuration`` | reads an ``AuthenticationConfiguration`` |
| ``issuer``, ``jose``, ``claims`` | tokens of OpenID Connect issuers, their signatures, and their users |
| ``webhook`` | tokens that an external service verifies |
"""
