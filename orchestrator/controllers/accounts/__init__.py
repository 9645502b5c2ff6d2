"""Controllers of namespaces and of what belongs to them, of credentials, and of aggregated ClusterRoles.

``key_publisher`` is the base of the controllers that follow key rotations.
``namespace`` empties a deleted namespace; ``serviceaccount`` and ``root_ca`` create what every namespace has;
``token_secrets`` fills Secrets with tokens of ServiceAccounts; ``certificate_signing`` signs the certificate requests
that a user has approved; ``trust_bundle`` publishes the API server's CA; ``expiry`` deletes expired bootstrap tokens
and old PodCertificateRequests; ``resource_quota`` (with ``quota_usage``, pure) counts usage;
``role_aggregation`` merges the rules of ClusterRoles.
"""
