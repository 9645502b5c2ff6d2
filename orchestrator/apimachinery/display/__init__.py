"""Objects as users see them: ``tables`` (``kubectl get``), and ``secret_masking`` (hides the values of Secrets)."""
