"""Traces are read as spreadsheets save them, or rejected with the row, the column and the cause."""

import pytest

from orchestrator.bench.traces.errors import TraceError
from orchestrator.bench.traces.trace import Resources, read_trace

HEADER = "arrival,duration,cpu,memory\n"
PLAIN = "name,arrival,duration,cpu,memory\ncafé,0,90,0.5,1.5Gi\nb,1200,3600,2,512Mi\n"
EXPECTED = [(0, 90, Resources(500, 3 * 2**29)), (1200, 3600, Resources(2000, 2**29))]


def read_values(text, encoding="utf-8", **options):
    return [(pod.arrival, pod.duration, pod.requests) for pod in read_trace(text.encode(encoding), **options).pods]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32", "cp1252"])
def test_each_usual_encoding_is_read(encoding):
    assert read_values(PLAIN, encoding) == EXPECTED
    assert read_trace(PLAIN.encode(encoding)).pods[0].name == "café"


@pytest.mark.parametrize(
    "text",
    [
        PLAIN.replace("\n", "\r"),
        PLAIN.replace(",", "\t").replace("\n", "\t\t\r\n"),
        "Jobs, March\n\n" + PLAIN.replace("\nb", "\n,,,,\n# a note\nname,arrival,duration,cpu,memory\nb") + "\x1a",
        "sep=;\nSubmit Time;Runtime [min];vCPUs;RAM (GiB)\n0;1,5;0,5;1,5\n1.200;60;2;0,5\n",
        HEADER + '0,90,"0,5","1,5 GiB"\n1\xa0200,"3.600",2,512 MiB\n',
        HEADER + '0, "90" ,.5,1536Mi\n"1,200",3.6E+03,2.0000000000000004,536870912\n',
        "memory_mib,cpu_millicores,duration_ms,created_at\n512,2000,3600000,1700001200\n1536,500,90000,1700000000\n",
        HEADER + "11:50 AM,0:01:30,500m,1.5Gi\n12:10 PM,1h,2 cores,0.5Gi\n",
        HEADER + "2026-03-01T23:50:00Z,1m30s,0.5,1.5Gi\n2026-03-02 01:10:00+01:00,60 min,2,512Mi\n",
        HEADER + "01.03.2026 23:50,90,0.5,1.5Gi\n02.03.2026 00:10,3600,2,512Mi\n",
        HEADER + "3/12/26 23:50,90,0.5,1.5Gi\n3/13/26 0:10,3600,2,512Mi\n",
    ],
)
def test_each_spelling_gives_the_same_pods(text):
    assert read_values(text) == EXPECTED


def test_optional_columns_have_defaults_and_unknown_columns_are_listed():
    trace = read_trace(b"arrival,duration,cpu,memory,team,GPUs,replicas\n0,1,1,0,a,2,2\n5,1,1,0\n")
    assert [(pod.row, pod.requests.gpu) for pod in trace.pods] == [(2, 2), (2, 2), (3, 0)]
    assert trace.ignored_headers == ["team"]


def test_options_decide_what_the_file_leaves_open():
    text = "arrival;duration;cpu;memory\n01/02/2026;1,500;1;0\n01/03/2026;1;1;0\n"
    for mark, order, duration, days in ((",", "mdy", 1.5, 1), (".", "dmy", 1500, 28)):
        first, second = read_values(text, decimal_mark=mark, date_order=order)
        assert (first[1], second[0]) == (duration, days * 86400)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "the file is empty"),
        ("PK\x03\x04", "save the sheet as CSV"),
        (HEADER, "found no rows"),
        ("arrival;cpu;memory\n0;1;0", "row 1: the header has no column for duration"),
        ("cores," + HEADER, "the columns 'cores' and 'cpu' both give the cpu"),
        (HEADER + "\n0,90,0,5,1Gi", "row 3: expected 4 cells as in the header, found 5"),
        (HEADER + '0,90,1,"1Gi\n1,90,1,1Gi', "row 2: the quotes of a cell do not match"),
        (HEADER + "0,90,1", "row 2, column 'memory': expected a size .* found nothing"),
        (HEADER + "0,-5,1,0", "row 2, column 'duration': expected a time .* found '-5'"),
        (HEADER + "0,5,#N/A,0", "row 2, column 'cpu': .* found '#N/A'"),
        (HEADER + "0,5,1,512", "row 2, column 'memory': '512' has no unit"),
        (HEADER + "0,1:30,1,0", "'1:30' can mean hours or minutes"),
        (HEADER + '0,"1,500",1,0', "'1,500' can mean 1500 or 1.500; pass --decimal"),
        (HEADER + "01/02/2026,1,1,0\n01/03/2026,1,1,0", "row 2, column 'arrival': .* pass --date-order"),
        (HEADER + "14 Mar 2026,1,1,0", "expected a date in digits"),
        (HEADER + "2026-02-30,1,1,0", "'2026-02-30' is not a valid date"),
        (HEADER + "2026-02-03,1,1,0\n15,1,1,0", "row 3, column 'arrival': expected a date"),
        (HEADER + "46000.375,1,1,0\n46000.5,1,1,0", "a spreadsheet's number for a date"),
        (HEADER + "0,1,1,0\n1e9,1,1,0", "row 3, column 'arrival': expected at most 366 days"),
        ("count," + HEADER + "1e12,0,1,1,0", "expected 1 to 1,000,000 pods"),
        ("gpu," + HEADER + "0.5,0,1,1,0", "row 2, column 'gpu': expected a whole number"),
    ],
)
def test_an_unclear_file_is_rejected_with_the_cause(text, message):
    with pytest.raises(TraceError, match=message):
        read_values(text)
