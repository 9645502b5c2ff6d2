"""The rules of the core group, one module for each family of kinds. ``rules`` collects them."""
