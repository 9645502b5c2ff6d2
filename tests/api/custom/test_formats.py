"""Formats accept and refuse what kube-apiserver 1.37 does, odd as some of it is."""

import pytest

from orchestrator.api.custom.formats import get_format_check, is_known_format

UUID = "123e4567-e89b-{}2d3-{}456-426614174000"
GOOD = {
    "bsonobjectid": ["507f1f77bcf86cd799439011"],
    "byte": ["YQ==", "YWJj", "+/=="],
    "cidr": ["1.2.3.4/24", "01.2.3.4/08", "::/0", "::ffff:1.2.3.4/120"],
    "creditcard": ["4111 1111-1111 1111", "378282246310005"],
    "date": ["2000-02-29", "0000-01-01"],
    "date-time": ["2014-12-15T19:30:20Z", "2014-12-15t19:30:20.5z", "2014-12-15T19:30:20+25:00"],
    "duration": ["1h30m", "-1.5h", "0", "22 ns", "2 weeks", "1H", "P1D", "1d2h", "3 millis", ".5s", "9999999999h"],
    "email": ["a@b", '"a b"@c', "Ann <a@b.de>", "A. B <a@b>", "a@[1.2.3.4]", "a@b (c)", "ä@b.de", "A:<a@b>;"],
    "hexcolor": ["#fff", "FFFFFF"],
    "hostname": ["a", "1a", "a-", "example.com", "kubernetes.default.svc", "ä.de", "xn--a.de", "日本.日本"],
    "ipv4": ["1.2.3.4", "01.2.3.4", "::ffff:1.2.3.4"],
    "ipv6": ["::1", "2001:DB8::1", "::ffff:1.2.3.4"],
    "isbn": ["0321751043", "978-0321751041"],
    "isbn10": ["032-1751-043", "080442957X"],
    "isbn13": ["978 0321751041"],
    "k8s-long-name": ["a-b.c", f"{'a' * 64}.b"],
    "k8s-short-name": ["a-b", "1a"],
    "mac": ["01:02:03:04:05:06", "01-02-03-04-05-06", "0102.0304.0506", "01:02:03:04:05:06:07:08", "010203040506"],
    "password": ["", "x"],
    "rgbcolor": ["rgb( 1 , 20,255)"],
    "ssn": ["123-45 6789"],
    "uri": [
        "http://a",
        "/path",
        "*",
        "//host/x",
        "mailto:a b",
        "http://u:p@[::1]:80/",
        "http://a/b c",
        "http:",
        "urn:x",
    ],
    "uuid": [UUID.format(1, "a"), "123E4567E89B12D3A456426614174000"],
    "uuid3": [UUID.format(3, "c")],
    "uuid4": [UUID.format(4, "a")],
    "uuid5": [UUID.format(5, "B")],
}
BAD = {
    "bsonobjectid": ["", "x"],
    "byte": ["", "YQ", "_-==", "YQ==\n", "YQ==YQ=="],
    "cidr": ["1.2.3.4", "1.2.3.4/33", "1.2.3.4/255.255.255.0", "::1/129", "1.2.3.4/", f"1.2.3.4/{'9' * 5000}"],
    "creditcard": ["4111111111111112", "1"],
    "date": ["2006-02-30", "1900-02-29", "2006-1-2", "20060102"],
    "date-time": ["2014-12-15 19:30:20Z", "2014-12-15T19:30:20", "2014-02-30T19:30:20Z", "2014-12-15T24:00:00Z"],
    "duration": ["", "1", "1 fortnight", "h", f"{'9' * 5000}h"],
    "email": ["a", "a@b.", "a..b@c", "a@b, c@d", "Ann a@b", '""@b'],
    "hexcolor": ["#ffff", "#ggg"],
    "hostname": ["", "-a", "a.b", "a-b-c", "1.2.3.4", "a.", "a_b", "localhost:80", "a" * 64],
    "ipv4": ["256.1.1.1", "1.2.3", "::1", f"{'9' * 5000}.1.1.1"],
    "ipv6": ["1.2.3.4", "fe80::1%eth0", "1::2::3"],
    "isbn": ["", "0321751044"],
    "isbn10": ["978-0321751041"],
    "isbn13": ["978-0321751042"],
    "k8s-long-name": ["A", "a..b"],
    "k8s-short-name": ["A", "a.b", "a" * 64],
    "mac": ["01:02-03:04:05:06", "01:02:03:04:05", "1:2:3:4:5:6"],
    "rgbcolor": ["rgb(256,2,3)", "rgb(010,2,3)", "RGB(1,2,3)"],
    "ssn": ["123456789", "12-345-6789"],
    "uri": ["", "path", "http://a b", "http://a:b", "http://[::1", "http://a/%zz", "http://a\n"],
    "uuid": ["", f"{{{UUID.format(1, 'a')}}}"],
    "uuid3": [UUID.format(1, "a")],
    "uuid4": [UUID.format(4, "7")],
    "uuid5": [UUID.format(5, "c")],
}


@pytest.mark.parametrize("name", GOOD)
def test_a_format_accepts(name: str) -> None:
    check = get_format_check(name)
    assert check is not None
    assert [text for text in GOOD[name] if not check(text)] == []


@pytest.mark.parametrize("name", BAD)
def test_a_format_refuses(name: str) -> None:
    check = get_format_check(name)
    assert check is not None
    assert [text for text in BAD[name] if check(text)] == []


def test_hyphens_in_the_name_do_not_count_and_numbers_have_formats_of_their_own() -> None:
    assert is_known_format("ip-v4", "string")
    assert not is_known_format("int32", "string")
    assert is_known_format("int32", "integer")
    assert not is_known_format("date", "object")
