"""The functions of Kubernetes' libraries."""

from typing import Any

import pytest

from tests.api.cel.evaluating import evaluate_dynamic

SELF = {"s": "a", "items": [3, 1, 3], "entries": {"x": 1, "y": 2}}


def evaluate_with_self(text: str) -> Any:
    return evaluate_dynamic(text, SELF)


@pytest.mark.parametrize(
    "text",
    [
        "isIP('127.0.0.1') && isIP('::1') && !isIP('127.0.0.256') && !isIP('::ffff:1.2.3.4') && !isIP('fe80::1%eth0')",
        "ip('::1').family() == 6 && ip('10.0.0.1').family() == 4",
        "ip.isCanonical('2001:db8::abcd') && !ip.isCanonical('2001:DB8::ABCD')",
        "ip('0.0.0.0').isUnspecified() && ip('127.0.0.1').isLoopback() && !ip('192.168.0.1').isLoopback()",
        "ip('224.0.0.1').isLinkLocalMulticast() && !ip('224.0.1.1').isLinkLocalMulticast()",
        "ip('ff02::1').isLinkLocalMulticast() && !ip('fd00::1').isLinkLocalMulticast()",
        "ip('169.254.169.254').isLinkLocalUnicast() && ip('fe80::1').isLinkLocalUnicast()",
        "ip('192.168.0.1').isGlobalUnicast() && !ip('255.255.255.255').isGlobalUnicast()",
        "isCIDR('192.168.0.0/16') && !isCIDR('192.168.0.0/33') && !isCIDR('1.2.3.4') && !isCIDR('1.2.3.4/255.0.0.0')",
        "cidr('192.168.0.0/24').containsIP('192.168.0.1') && !cidr('192.168.0.0/24').containsIP(ip('192.168.1.1'))",
        "cidr('192.168.0.0/16').containsCIDR('192.168.10.0/24') && !cidr('10.0.0.0/8').containsCIDR(cidr('::/0'))",
        "cidr('192.168.0.1/24').ip() == ip('192.168.0.1') && cidr('::1/128').prefixLength() == 128",
        "cidr('192.168.0.1/24').masked() == cidr('192.168.0.0/24') && string(ip('::1')) == '::1'",
        "isQuantity('1.3Gi') && !isQuantity('1,3G') && quantity('200M') == quantity('0.2G')",
        "quantity('50M').compareTo(quantity('50Mi')) == -1 && quantity('150Mi').isGreaterThan(quantity('100Mi'))",
        "quantity('50k').add(20).sub(quantity('100k')).sub(-50000) == quantity('20')",
        "quantity('50k').asInteger() == 50000 && !quantity('500m').isInteger() && quantity('-1').sign() == -1",
        "isSemver('1.0.0') && !isSemver('v1.0') && isSemver('v1.0', true) && semver('01.1', true) == semver('1.1.0')",
        "semver('1.2.3').major() == 1 && semver('1.2.3').minor() == 2 && semver('1.2.3').patch() == 3",
        "semver('1.0.0-a.2').isLessThan(semver('1.0.0-a.10')) && semver('1.0.0').isGreaterThan(semver('1.0.0-b'))",
        "url('https://a@[::1]:80/x%20y?q=1&q=2').getHost() == '[::1]:80' && url('/path').getScheme() == ''",
        "url('https://[::1]:80/').getHostname() == '::1' && url('https://b:80/').getPort() == '80'",
        "url('https://b/x%20y').getEscapedPath() == '/x%20y' && url('https://b/?q=1&q=2').getQuery().q == ['1', '2']",
        "isURL('https://a/b') && isURL('/a') && !isURL('a') && !isURL('https://a:b')",
        "!format.dns1123Label().validate('my-name').hasValue() && format.dns1123Label().validate('A').hasValue()",
        "format.named('uuid').value().validate('x').value() == ['does not match the UUID format']",
        "!format.named('nothing').hasValue() && !format.datetime().validate('2021-01-01T00:00:00Z').hasValue()",
        "sets.contains(['a', 'b'], ['a']) && sets.equivalent([1, 2, 1], [2, 1]) && !sets.intersects([1], [2])",
        "self.items.indexOf(3) == 0 && self.items.lastIndexOf(3) == 2 && self.items.indexOf(7) == -1",
        "'abcb'.indexOf('b') == 1 && 'abcb'.indexOf('b', 2) == 3 && 'abcb'.lastIndexOf('b', 2) == 1",
        "!self.items.isSorted() && self.items.sum() == 7 && self.items.min() == 1 && self.items.max() == 3",
        "[[1], [2, 3]].flatten() == [1, 2, 3] && self.items.distinct() == [3, 1] && self.items.slice(0, 1) == [3]",
        "'a1b22'.find('[0-9]+') == '1' && 'a1b22'.findAll('[0-9]+') == ['1', '22']",
        "[1, 2].all(i, v, i < v) && self.items.exists(i, v, i == 1 && v == 1) && !self.entries.all(k, v, v > 1)",
        "1 in self.entries.transformList(k, v, v) && self.items.exists_one(i, v, v == 1)",
        "self.entries.transformMap(k, v, v > 1, v * 2) == {'y': 4}",
        "{'a': 'b'}.transformMapEntry(k, v, {v: k}).b == 'a'",
        "[3, 1, 2].sort() == [1, 2, 3] && [3, 1, 2].sortBy(n, -n) == [3, 2, 1] && ['b', 'a'].reverse()[0] == 'a'",
        "lists.range(3) == [0, 1, 2] && [1, 2].first().value() == 1 && ![].last().hasValue()",
        "[1, 2].includes(2) && 'a'.includes('a')",
        "'%s is %d, %.2f or %x'.format(['a', 1, 2.5, 255]) == 'a is 1, 2.50 or ff'",
        "'%s'.format([[dyn(1), dyn('a'), dyn(null), dyn({'b': 1.5})]]) == '[1, \"a\", null, {\"b\":1.500000}]'",
        "' aB '.trim().upperAscii() == 'AB' && 'a,b,c'.split(',', 2) == ['a', 'b,c'] && ['a', 'b'].join('-') == 'a-b'",
        "'hello'.replace('l', 'L', 1) == 'heLlo'",
        "'hello'.charAt(4) == 'o' && strings.quote('a\"b') == '\"a\\\\\"b\"'",
        "timestamp('2026-03-01T23:30:00Z').getDate('+01:00') == 2 && duration('90m').getHours() == 1",
        "timestamp('2026-01-01T00:00:00.5Z') - timestamp('2025-12-31T23:59:59Z') == duration('1.5s')",
        "string(1.0) == '1' && string(1e6) == '1e+06' && int('-5') == -5 && uint(5) == 5u && double('1.5') == 1.5",
        "-7 / 2 == -3 && -7 % 2 == -1 && 1 < 1.5 && 2u > 1 && type(1u) == uint && type(null) == null_type",
        "optional.of(1).optMap(x, x + 1).value() == 2 && optional.ofNonZeroValue('').orValue('z') == 'z'",
        "[optional.of(1), optional.none()].unwrapOpt() == [1] && [1, ?optional.none()] == [1]",
        "self.?s.or(optional.of('b')).value() == 'a' && !self.?missing.?more.hasValue()",
        "self.entries.all(k, v, self.items.all(i, w, i != 9 && size(k) == 1)) // nested",
    ],
)
def test_functions(text: str) -> None:
    assert evaluate_with_self(text) is True


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("ip('x').family()", 'IP Address "x" parse error during conversion from string'),
        ("quantity('Three').sign()", "quantities must match the regular expression"),
        ("quantity('1.5').asInteger()", "cannot convert value to integer"),
        ("cidr('1.2.3.4')", "netip.ParsePrefix(\"1.2.3.4\"): no '/'"),
        ("semver('1.0')", "No Major.Minor.Patch elements found"),
        ("url('a b')", 'parse "a b": invalid URI for request'),
        ("[1, 2].slice(0, 3)", "cannot slice(0, 3), list is length 2"),
        ("lists.range(-1)", "lists.range: size must be non-negative, got -1"),
        ("'abc'.substring(4)", "index out of range: 4"),
        ("'a'.find(self.s + '(')", "error parsing regexp: missing "),
        ("[].max()", "max called on empty list"),
        ("optional.none().value()", "optional.none() dereference"),
        ("timestamp(self.s)", "type conversion error from 'string' to 'google.protobuf.Timestamp'"),
    ],
)
def test_failures(text: str, problem: str) -> None:
    assert problem in str(evaluate_with_self(text))


@pytest.mark.parametrize(
    "text",
    [
        "18446744073709551615u / 1u == 18446744073709551615u",
        "18446744073709551614u % 18446744073709551615u == 18446744073709551614u",
        "type(7u / 2u) == uint && type(7u % 2u) == uint",
        "type([1u].filter(x, x > 1u).sum()) == uint",
    ],
)
def test_unsigned_arithmetic_stays_unsigned(text: str) -> None:
    assert evaluate_with_self(text) is True


@pytest.mark.parametrize(
    ("text", "problem"),
    [("1u / 0u", "division by zero"), ("1u % 0u", "modulus by zero"), ("-9223372036854775808 / -1", "overflow")],
)
def test_integer_division_reports_its_errors(text: str, problem: str) -> None:
    assert problem in evaluate_with_self(text)
