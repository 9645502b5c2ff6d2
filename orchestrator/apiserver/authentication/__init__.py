"""Bearer tokens other than those of ServiceAccounts (``authn``), which the server itself issues.

| | |
|---|---|
| ``bootstrap_tokens`` | tokens in Secrets, by which new nodes ask for their certificate |
| ``configuration`` | reads an ``AuthenticationConfiguration`` |
| ``issuer``, ``claims`` | tokens of OpenID Connect issuers, and the users that their claims describe |
| ``sessions`` | login links and session tokens of the web page |
| ``webhook`` | tokens that a service outside knows |
"""
