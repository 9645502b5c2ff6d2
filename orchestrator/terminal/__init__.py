"""Text for terminals: ``escaping`` shows control characters as text, and ``table`` aligns columns."""
