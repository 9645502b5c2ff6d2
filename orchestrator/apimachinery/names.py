"""Validation and comparison of names. A check returns Kubernetes' error messages, or an empty list for a valid name.

Results are cached, because names and label keys repeat often. Callers must not change the returned list.
"""

import re
from collections.abc import Callable

from orchestrator.apimachinery.bounded_cache import bounded_cache

CACHE_SIZE = 512
"""The maximum number of cached results per validation rule: labels and images repeat often, object names do not."""

NameRule = Callable[[str], list[str]]

_LABEL = "[a-z0-9]([-a-z0-9]*[a-z0-9])?"
_SUBDOMAIN = _LABEL + r"(\." + _LABEL + ")*"
_LABEL_1035 = "[a-z]([-a-z0-9]*[a-z0-9])?"
_KEY = "([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]"
_VALUE = f"({_KEY})?"
_WILDCARD = r"\*\." + _SUBDOMAIN
_CONFIG_KEY = "[-._a-zA-Z0-9]+"
_PERCENT = "[0-9]+%"
_HEADER = "[-A-Za-z0-9]+"
_IDENTIFIER = "[A-Za-z_][A-Za-z0-9_]*"

_is_label = re.compile(_LABEL).fullmatch
_is_subdomain = re.compile(_SUBDOMAIN).fullmatch
_is_1035 = re.compile(_LABEL_1035).fullmatch
_is_key = re.compile(_KEY).fullmatch
_is_value = re.compile(_VALUE).fullmatch
_is_wildcard = re.compile(_WILDCARD).fullmatch
_is_config_key = re.compile(_CONFIG_KEY).fullmatch
_is_percent = re.compile(_PERCENT).fullmatch
_is_header = re.compile(_HEADER).fullmatch
_is_identifier = re.compile(_IDENTIFIER).fullmatch
_is_port_name = re.compile("[-a-z0-9]+").fullmatch

_LABEL_TEXT = (
    "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', "
    "and must start and end with an alphanumeric character"
)
_SUBDOMAIN_TEXT = (
    "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', "
    "and must start and end with an alphanumeric character"
)
_LABEL_1035_TEXT = (
    "a DNS-1035 label must consist of lower case alphanumeric characters or '-', "
    "start with an alphabetic character, and end with an alphanumeric character"
)
_KEY_TEXT = (
    "must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character"
)
_VALUE_TEXT = "a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character"  # noqa: E501
_WILDCARD_TEXT = (
    "a wildcard DNS-1123 subdomain must start with '*.', followed by a valid DNS subdomain, "
    "which must consist of lower case alphanumeric characters, '-' or '.' and end with an alphanumeric character"
)


def format_regex_error(text: str, pattern: str, *examples: str) -> str:
    """The message ``text`` with examples and the regular expression."""
    if not examples:
        return f"{text} (regex used for validation is '{pattern}')"
    formatted_examples = " or ".join(f"'{example}', " for example in examples)
    return f"{text} (e.g. {formatted_examples}regex used for validation is '{pattern}')"


def format_max_length_error(limit: int, unit: str = "characters") -> str:
    """The message for a name that is too long. Upstream counts bytes in label keys and values, else characters."""
    return f"must be no more than {limit} {unit}"


def format_range_error(low: int, high: int) -> str:
    return f"must be between {low} and {high}, inclusive"


def _count_bytes(value: str) -> int:
    return len(value) if value.isascii() else len(value.encode())


@bounded_cache(CACHE_SIZE)
def check_dns_label(value: str) -> list[str]:
    """An RFC 1123 label: at most 63 characters of ``[-a-z0-9]``."""
    errors = [format_max_length_error(63)] if _count_bytes(value) > 63 else []
    if not _is_label(value):
        if _is_subdomain(value):
            errors.append("must not contain dots")
        else:
            errors.append(format_regex_error(_LABEL_TEXT, _LABEL, "my-name", "123-abc"))
    return errors


@bounded_cache(CACHE_SIZE)
def check_dns_subdomain(value: str) -> list[str]:
    """An RFC 1123 subdomain, the rule for most object names: labels joined by dots, at most 253 characters."""
    errors = [format_max_length_error(253)] if _count_bytes(value) > 253 else []
    if not _is_subdomain(value):
        errors.append(format_regex_error(_SUBDOMAIN_TEXT, _SUBDOMAIN, "example.com"))
    return errors


@bounded_cache(CACHE_SIZE)
def check_dns_1035_label(value: str) -> list[str]:
    """An RFC 1035 label: like ``check_dns_label``, but starts with a letter (Service names before Kubernetes 1.36)."""
    errors = [format_max_length_error(63)] if _count_bytes(value) > 63 else []
    if not _is_1035(value):
        errors.append(format_regex_error(_LABEL_1035_TEXT, _LABEL_1035, "my-name", "abc-123"))
    return errors


@bounded_cache(CACHE_SIZE)
def check_wildcard_subdomain(value: str) -> list[str]:
    errors = [format_max_length_error(253)] if _count_bytes(value) > 253 else []
    if not _is_wildcard(value):
        errors.append(format_regex_error(_WILDCARD_TEXT, _WILDCARD, "*.example.com"))
    return errors


def check_path_segment(value: str) -> list[str]:
    """A name that is valid as a URL path segment, the only rule for RBAC objects, Events and some other kinds."""
    if value in (".", ".."):
        return [f"may not be '{value}'"]
    return [f"may not contain '{bad}'" for bad in ("/", "%") if bad in value]


@bounded_cache(CACHE_SIZE)
def check_label_key(value: str) -> list[str]:
    """A label key or another qualified name: ``[prefix/]name``."""
    prefix, slash, name = value.rpartition("/")
    errors: list[str] = []
    if "/" in prefix:
        text = format_regex_error(_KEY_TEXT, _KEY, "MyName", "my.name", "123-abc")
        return [f"a valid label key {text} with an optional DNS subdomain prefix and '/' (e.g. 'example.com/MyName')"]
    if slash and not prefix:
        errors.append("prefix part must be non-empty")
    elif slash:
        errors.extend(f"prefix part {text}" for text in _check_key_prefix(prefix))
    if not name:
        errors.append("name part must be non-empty")
    elif _count_bytes(name) > 63:
        errors.append(f"name part {format_max_length_error(63, 'bytes')}")
    if not _is_key(name):
        errors.append(f"name part {format_regex_error(_KEY_TEXT, _KEY, 'MyName', 'my.name', '123-abc')}")
    return errors


def _check_key_prefix(prefix: str) -> list[str]:
    errors = [format_max_length_error(253, "bytes")] if _count_bytes(prefix) > 253 else []
    if not _is_subdomain(prefix):
        errors.append(format_regex_error(_SUBDOMAIN_TEXT, _SUBDOMAIN, "example.com"))
    return errors


@bounded_cache(CACHE_SIZE)
def check_label_value(value: str) -> list[str]:
    errors = [format_max_length_error(63, "bytes")] if _count_bytes(value) > 63 else []
    if not _is_value(value):
        errors.append(format_regex_error(_VALUE_TEXT, _VALUE, "MyValue", "my_value", "12345"))
    return errors


@bounded_cache(CACHE_SIZE)
def check_config_key(value: str) -> list[str]:
    """A key of a ConfigMap or Secret; it must be a valid file name."""
    errors = [format_max_length_error(253)] if _count_bytes(value) > 253 else []
    if not _is_config_key(value):
        text = "a valid config key must consist of alphanumeric characters, '-', '_' or '.'"
        errors.append(format_regex_error(text, _CONFIG_KEY, "key.name", "KEY_NAME", "key-name"))
    return errors + _check_dot_prefix(value)


def _check_dot_prefix(value: str) -> list[str]:
    if value == ".":
        return ["must not be '.'"]
    if value == "..":
        return ["must not be '..'"]
    return ["must not start with '..'"] if value.startswith("..") else []


@bounded_cache(CACHE_SIZE)
def check_env_var_name(value: str) -> list[str]:
    """The name of an environment variable: printable ASCII without '='."""
    errors = [] if value else ["environment variable name must be non-empty"]
    if not value.isascii() or not value.isprintable() or "=" in value:
        errors.append(
            "a valid environment variable name must consist only of printable ASCII characters other than '='"
        )
    return errors


@bounded_cache(CACHE_SIZE)
def check_port_name(value: str) -> list[str]:
    """An IANA service name: at most 15 characters of ``[-a-z0-9]``, at least one a letter."""
    errors = [format_max_length_error(15)] if _count_bytes(value) > 15 else []
    if not _is_port_name(value):
        errors.append("must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)")
    if not any("a" <= char <= "z" for char in value):
        errors.append("must contain at least one letter (a-z)")
    if "--" in value:
        errors.append("must not contain consecutive hyphens")
    if value.startswith("-") or value.endswith("-"):
        errors.append("must not begin or end with a hyphen")
    return errors


@bounded_cache(CACHE_SIZE)
def check_percent(value: str) -> list[str]:
    if _is_percent(value):
        return []
    text = "a valid percent string must be a numeric string followed by an ending '%'"
    return [format_regex_error(text, _PERCENT, "1%", "93%")]


@bounded_cache(CACHE_SIZE)
def check_header_name(value: str) -> list[str]:
    if _is_header(value):
        return []
    text = "a valid HTTP header must consist of alphanumeric characters or '-'"
    return [format_regex_error(text, _HEADER, "X-Header-Name")]


@bounded_cache(CACHE_SIZE)
def check_c_identifier(value: str) -> list[str]:
    """A C identifier, such as the name of a CEL variable."""
    if _is_identifier(value):
        return []
    text = (
        "a valid C identifier must start with alphabetic character or '_', "
        "followed by a string of alphanumeric characters or '_'"
    )
    return [format_regex_error(text, _IDENTIFIER, "my_name", "MY_NAME", "MyName")]


def check_port_number(value: int) -> list[str]:
    return [] if 1 <= value <= 65535 else [format_range_error(1, 65535)]


def normalize_sysctl_name(name: str) -> str:
    """Converts a sysctl name to the form with dots as separators.

    In a name separated by slashes, such as ``net/ipv4/conf/eth0.1``, slashes and dots are swapped.
    """
    first = next((character for character in name if character in "./"), ".")
    return name if first == "." else name.translate(_SWAPPED)


_SWAPPED = str.maketrans("./", "/.")


def find_common_prefix(name: str, other: str) -> str:
    """``os.path.commonprefix`` does the same, but is deprecated since Python 3.15."""
    return next((name[:index] for index, letter in enumerate(name) if other[index : index + 1] != letter), name)
