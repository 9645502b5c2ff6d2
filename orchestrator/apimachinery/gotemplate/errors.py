"""The error of the package."""


class TemplateError(ValueError):
    """A template cannot be parsed, or not be rendered with this data."""
