"""Which Ingresses the built-in router serves, and which of their annotations it applies or ignores.

The API server's warnings, the router and ``podium why`` all use these rules.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any

from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.encoded import Object

CONTROLLER = "podium.dev/ingress"
INGRESS_CLASS = "podium"
BORROWED_CLASSES = ("nginx", "traefik")
"""The classes of other controllers that the router can serve."""
LEGACY_CLASS_ANNOTATION = "kubernetes.io/ingress.class"
"""The annotation that named the class before ``spec.ingressClassName`` existed."""

NGINX = "nginx.ingress.kubernetes.io/"
CONTROLLER_KEY = re.compile(
    r"(.*\.)?(ingress\.kubernetes\.io|(nginx|haproxy)\.(org|com)|haproxy-ingress\.github\.io|konghq\.com|traefik\.io"
    r"|projectcontour\.io|ingress\.(cilium|pomerium)\.io|apisix\.apache\.org|router\.openshift\.io|gke\.io"
    r"|higress\.io|ngrok\.com|ingress\.citrix\.com)/|zalando\.org/skipper-"
    r"|kubernetes\.io/ingress\.(?!class$)"
)
"""Matches the start of the annotations for Ingress controllers."""
ACCESS_CONTROL_NAME = re.compile(
    r"auth|jwt|source-range|(allow|deny|white|black|block)-?list|inbound-cidrs|policy$|policies|modsecurity"
    r"|middlewares|plugin|snippet|tls\.options|oidc|allowed_|(allow|block)-methods|client-ca|security-groups|waf"
    r"|app-protect|skipper-(filter|predicate|routes)|proxy-ssl-verify$"
)
"""Matches a part of the names of annotations that restrict clients or verify backends, or that can."""
UNRESTRICTED_VALUES = ("", "false", "off")

_BOOLEAN = "(?i:true|false|[tf01])", "true or false"
_NAMES = r"[-\w*, ]*", "names separated by commas"
_URL_TEXT = r"(?:[!-#%-~]|\$[1-9]|\$request_uri\b)*"
_URL = f"https?://{_URL_TEXT}", "a URL with no variables but $1 to $9 and $request_uri"
_ORIGIN = r"(?:\*|null|[a-z]+://(?:\*\.)?[-\w.]+(?::\d+)?)"
_ALL_ADDRESSES = r"0\.0\.0\.0/0(?:, ?::/0)?", ""  # cert-manager sets this on the Ingresses for its challenges.
SUPPORTED_VALUES = {
    "allowlist-source-range": _ALL_ADDRESSES,
    "app-root": ("/[!-#%-~]*", "a path"),
    "backend-protocol": ("(?i:HTTPS?|GRPCS?)", "HTTP, HTTPS, GRPC or GRPCS"),
    "cors-allow-credentials": _BOOLEAN,
    "cors-allow-headers": _NAMES,
    "cors-allow-methods": _NAMES,
    "cors-allow-origin": (rf"{_ORIGIN}(?:\s*,\s*{_ORIGIN})*,?", "origins such as https://*.example.com"),
    "cors-expose-headers": _NAMES,
    "cors-max-age": (r"\d{1,10}", "a number of seconds"),
    "enable-cors": _BOOLEAN,
    "force-ssl-redirect": _BOOLEAN,
    "from-to-www-redirect": _BOOLEAN,
    "permanent-redirect": _URL,
    "permanent-redirect-code": ("30[0-8]", "300 to 308"),
    "rewrite-target": (f"(?=[/$]){_URL_TEXT}", "a path with no variables but $1 to $9 and $request_uri"),
    "ssl-redirect": _BOOLEAN,
    "temporal-redirect": _URL,
    "temporal-redirect-code": ("30[0-7]", "300 to 307"),
    "use-regex": _BOOLEAN,
    "whitelist-source-range": _ALL_ADDRESSES,
}
"""The annotations of ingress-nginx that the router applies: a pattern of the values, and its description."""

MAX_PATTERN_LENGTH = 1024
MAX_PATTERN_BYTES = 256 * 1024
"""RE2's memory for one path. It also limits the time to compile the path."""
KEYS_PER_WARNING = 10
"""Keeps a warning within the length of an Event."""


def get_class_name(ingress: Object) -> str:
    annotations = ingress["metadata"].get("annotations") or {}
    return str((ingress.get("spec") or {}).get("ingressClassName") or annotations.get(LEGACY_CLASS_ANNOTATION, ""))


def is_built_in_class(name: str, ingress_class: Object | None) -> bool:
    """Whether the router serves the class ``name``. ``ingress_class`` is None if no such object exists."""
    return name == INGRESS_CLASS if ingress_class is None else ingress_class["spec"].get("controller") == CONTROLLER


@dataclass(frozen=True, slots=True)
class IngressOptions:
    """The annotations of an Ingress, as the router sees them."""

    class_name: str
    values: dict[str, str]
    """The annotations that apply, by their names without prefix."""
    ignored: dict[str, str]
    """The keys of the ignored annotations. If only the value is unsupported, the key maps to what was expected."""
    access_control: list[str]
    """The ignored annotations that may restrict clients."""

    @property
    def is_denied(self) -> bool:
        return bool(self.access_control)

    @property
    def wants_ssl_redirect(self) -> bool:
        """Whether HTTP is redirected if the host has a certificate."""
        return self.is_on("ssl-redirect", default=self.class_name == "nginx")

    def is_on(self, name: str, *, default: bool = False) -> bool:
        return self.values[name].lower() in ("true", "t", "1") if name in self.values else default

    def is_regex(self, path: Object) -> bool:
        """Whether an entry of ``http.paths`` is a regular expression."""
        text = path.get("path") or "/"
        is_rewritten = self.values.get("rewrite-target", text) != text
        return path.get("pathType") != "Exact" and (is_rewritten or self.is_on("use-regex"))

    def describe_access_control(self) -> str:
        return f"answers 403, because the built-in router lacks the access control of {self.access_control[0]}"


def read_options(ingress: Object) -> IngressOptions:
    options = IngressOptions(get_class_name(ingress), {}, {}, [])
    for key, text in sorted((ingress["metadata"].get("annotations") or {}).items()):
        if not CONTROLLER_KEY.match(key):
            continue
        name, value = key.partition("/")[2], text.strip()
        # Charts carry annotations for several controllers, and Traefik does not apply those of ingress-nginx.
        applies = key.startswith(NGINX) and (options.class_name != "traefik" or name.endswith(("protocol", "range")))
        pattern, expected = SUPPORTED_VALUES.get(name, ("", "")) if applies else ("", "")
        if pattern and re.fullmatch(pattern, value, re.ASCII):
            options.values[name] = value
            continue
        options.ignored[key] = expected
        if ACCESS_CONTROL_NAME.search(name) and value.lower() not in UNRESTRICTED_VALUES:
            options.access_control.append(key)
    return options


@bounded_cache(1024)
def compile_path(path: str) -> Any:
    """Compile a path with RE2, which matches in linear time. Returns a text with the reason if that is impossible."""
    import re2

    if len(path) > MAX_PATTERN_LENGTH:
        return f"longer than {MAX_PATTERN_LENGTH} characters"
    options = re2.Options()
    options.log_errors, options.case_sensitive, options.max_mem = False, False, MAX_PATTERN_BYTES
    try:
        return re2.compile(path, options=options)
    except re2.error as error:
        return error.args[0].decode(errors="replace").partition(": ")[0]


def list_unusable_paths(ingress: Object, options: IngressOptions) -> list[str]:
    """Describe each regular expression that the router cannot use."""
    rules = (ingress.get("spec") or {}).get("rules") or ()
    paths = (path for rule in rules for path in (rule.get("http") or {}).get("paths") or ())
    return [
        f"the built-in router ignores the path {text[:100]!a}, which RE2 cannot compile: {reason}"
        for text in dict.fromkeys(path.get("path") or "/" for path in paths if options.is_regex(path))
        if isinstance(reason := compile_path(text), str)
    ]


def list_warnings(ingress: Object) -> list[str]:
    """Describe everything in an Ingress that the router ignores."""
    options = read_options(ingress)
    keys = [key for key, expected in options.ignored.items() if not expected]
    subjects = [", ".join(keys[start : start + KEYS_PER_WARNING]) for start in range(0, len(keys), KEYS_PER_WARNING)]
    subjects += [f"{key}: expected {expected}" for key, expected in options.ignored.items() if expected]
    warnings = [f"this Ingress {options.describe_access_control()}"] if options.access_control else []
    warnings += [f"the built-in router ignores {subject}" for subject in subjects]
    return warnings + list_unusable_paths(ingress, options)


def is_canary(ingress: Object) -> bool:
    return str((ingress["metadata"].get("annotations") or {}).get(f"{NGINX}canary", "")).lower() == "true"


def rank_ingress(ingress: Object) -> tuple[bool, str, str, str]:
    """Of two rules for one host and path, that of the lower rank counts: the older, unless it is a canary's."""
    metadata = ingress["metadata"]
    return is_canary(ingress), str(metadata.get("creationTimestamp")), metadata["namespace"], metadata["name"]


def list_shadowed_routes(ingresses: Iterable[Object]) -> Iterator[tuple[str, Object, Object]]:
    """Each host and path that two Ingresses claim, with the Ingress that loses and the Ingress that wins."""
    winners: dict[tuple[str, str, bool], Object] = {}
    for ingress in sorted(ingresses, key=rank_ingress):
        for rule in ingress["spec"].get("rules") or ():
            for entry in (rule.get("http") or {}).get("paths") or ():
                host, path, is_exact = (
                    rule.get("host", "").lower(),
                    entry.get("path") or "/",
                    entry.get("pathType") == "Exact",
                )
                winner = winners.setdefault((host, path if is_exact else path.rstrip("/"), is_exact), ingress)
                if winner is not ingress:
                    yield f"{host or '*'}{path}", ingress, winner
