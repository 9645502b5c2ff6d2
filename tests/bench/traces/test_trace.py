"""Traces are read as spreadsheets save them, or rejected with the row, the column and the cause."""

import gzip

import pytest

from orchestrator.bench.traces.columns import parse_assignment
from orchestrator.bench.traces.errors import TraceError
from orchestrator.bench.traces.pools import NodePool, read_node_list
from orchestrator.bench.traces.trace import Resources, read_trace

HEADER = "arrival,duration,cpu,memory\n"
PLAIN = "name,arrival,duration,cpu,memory\ncafé,0,90,0.5,1.5Gi\nb,1200,3600,2,512Mi\n"
EXPECTED = [(0, 90, Resources(500, 3 * 2**29)), (1200, 3600, Resources(2000, 2**29))]


def read_values(text, encoding="utf-8", **options):
    return [(pod.arrival, pod.duration, pod.requests) for pod in read_trace(text.encode(encoding), **options).pods]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-32"])
def test_utf_8_and_each_encoding_with_a_byte_order_mark_are_read(encoding):
    assert read_values(PLAIN, encoding) == EXPECTED
    assert read_trace(PLAIN.encode(encoding)).pods[0].name == "café"


@pytest.mark.parametrize("encoding", ["cp1252", "mac-roman", "utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("text", [PLAIN, PLAIN.replace("é", "e") + "# ü"])
def test_any_other_encoding_is_refused_with_the_remedy(encoding, text):
    with pytest.raises(TraceError, match="save the file as UTF-8"):
        read_trace(text.encode(encoding))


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
        HEADER + "0,0-00:01:30,0.5,1.5Gi\n1200,0-01:00:00,2,512Mi\n",
        "arrival,end,cpu,memory\n100,190,0.5,1.5Gi\n1300,4900,2,512Mi\n",
        "submitted,started,finished,cpu,memory\n9:00,9:05,9:06:30,0.5,1.5Gi\n9:20,9:20,10:20,2,512Mi\n",
        "created,end time,cpu,memory\n3/12/26 23:00,3/12/26 23:01:30,.5,1.5Gi\n3/12/26 23:20,3/13/26 0:20,2,512Mi\n",
        "start,end,ncpus," + HEADER + "a,b,c,0,90,0.5,1.5Gi\n,,,1200,3600,2,512Mi\n",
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
        ("count," + HEADER + "0.5,0,1,1,0", "row 2, column 'count': expected a whole number"),
        ("arrival,end,cpu,memory\n0,9,1,0\n9,8,1,0", "row 3, column 'end': '8' is before '9'"),
        ("arrival,end,cpu,memory\n0,,1,0", r"found no rows; rows left out \(no time in 'end'\): 2"),
        ("Submit|Elapsed|ReqTRES\n0|1|billing=1+", "row 2, column 'ReqTRES': .* run sacct with -P"),
        ("Submit|Elapsed|NCPUS|ReqMem\n0|1|1|lots", "row 2, column 'ReqMem': expected a size"),
    ],
)
def test_an_unclear_file_is_rejected_with_the_cause(text, message):
    with pytest.raises(TraceError, match=message):
        read_values(text)


def test_gzip_is_unpacked_and_damage_is_named():
    packed = gzip.compress(PLAIN.encode())
    assert read_trace(packed) == read_trace(PLAIN.encode())
    with pytest.raises(TraceError, match="the gzip file is damaged"):
        read_trace(packed[:-9])


def test_a_fraction_of_a_gpu_is_rounded_up_with_a_note():
    trace = read_trace(f"gpu,{HEADER}0.25,0,1,1,0\n2.0000000001,0,1,1,0".encode())
    assert [pod.requests.gpu for pod in trace.pods] == [1, 2]
    assert trace.notes == ["rows with a fraction of a GPU, which is rounded up: 1"]


def test_assigned_columns_replace_the_detected_columns_and_can_set_a_unit():
    text = "t0,duration,done,cpu,Plan (millicores),plan_mem\n0,1,90,7,500,1.5\n1200,1,4800,7,2000,0.5\n"
    options = ["arrival=T0", "end=done", "cpu=Plan (millicores)", "memory_gib=plan_mem"]
    assert read_values(text, assignments=dict(map(parse_assignment, options))) == EXPECTED
    with pytest.raises(TraceError, match="row 1: the header has no column 'absent'"):
        read_values(PLAIN, assignments=dict([parse_assignment("gpu=absent")]))


def test_an_openb_pod_runs_from_its_scheduling_to_its_deletion():
    trace = read_trace(
        b"name,cpu_milli,memory_mib,num_gpu,gpu_milli,qos,creation_time,deletion_time,scheduled_time\n"
        b"a,500,1024,1,300,LS,10,100,40\nb,500,1024,0,0,BE,20,30,\nc,8000,2048,4,1000,LS,50,60,50\n"
    )
    assert [(pod.arrival, pod.duration, pod.requests) for pod in trace.pods] == [
        (0, 60, Resources(500, 2**30, 1)),
        (40, 10, Resources(8000, 2**31, 4)),
    ]
    assert "arrival=creation_time, start=scheduled_time, end=deletion_time" in trace.used_columns
    assert trace.ignored_headers == ["qos"]
    assert trace.notes == [
        "rows left out (no time in 'scheduled_time'): 3",
        "rows with a fraction of a GPU, which is rounded up: 1",
    ]


def test_a_dlrm_instance_without_times_lasts_for_the_whole_trace():
    assert read_values(
        "instance_sn,cpu_request,cpu_limit,gpu_request,memory_request,creation_time,scheduled_time,deletion_time\n"
        "a,2,2,1,1.5,,,\nb,4,4,0,2.0,100.0,130.0,900.0\nc,4,4,0,2.0,200.0,200.0,NaN\n"
    ) == [
        (0, 900, Resources(2000, 3 * 2**29, 1)),
        (100, 770, Resources(4000, 2**31)),
        (200, 700, Resources(4000, 2**31)),
    ]


SACCT_JOBS = [
    ["JobID", "JobName", "Submit", "Start", "Elapsed", "AllocCPUS", "ReqMem", "NNodes"],
    ["7", "train", "2026-03-01T09:00:00", "2026-03-01T09:05:00", "1-02:00:00", "8", "32G", "2"],
    ["7.batch", "batch", "2026-03-01T09:05:00", "2026-03-01T09:05:00", "1-02:00:00", "4", "", "1"],
    ["8", "queued", "2026-03-01T09:00:30", "None", "00:00:00", "0", "1G", "1"],
    ["9_1", "old", "2026-03-01T09:01:00", "2026-03-01T09:01:00", "00:00:10", "2", "512Mc", "1"],
]


@pytest.mark.parametrize(
    "lines",
    [
        ["|".join(job) for job in SACCT_JOBS],
        ["|".join(job) + "|" for job in SACCT_JOBS],
        ["".join(f"{cell:>19} " for cell in job) for job in (SACCT_JOBS[0], ["-" * 19] * 8, *SACCT_JOBS[1:])],
    ],
)
def test_a_slurm_job_becomes_a_pod_for_each_node_and_its_steps_are_left_out(lines):
    text = "\n".join(lines)
    assert read_values(text) == [*[(0, 26 * 3600, Resources(4000, 16 * 2**30))] * 2, (60, 10, Resources(2000, 2**30))]
    assert [note.rpartition(":")[0] for note in read_trace(text.encode()).notes] == [
        "rows left out (steps of a job)",
        "rows left out (no time in 'Start')",
        "jobs on several nodes become one independent pod for each node",
    ]


def test_slurms_list_of_resources_gives_all_requests():
    assert read_values(
        "JobID|Submit|Elapsed|AllocTRES\n1|0|00:01:00|billing=9,cpu=8,gres/gpu:a100=4,gres/gpu=4,mem=3G,node=2\n"
        "2|5|00:00:00|\n3|9|00:01:00|cpu=1,gres/gpu:t4=1,mem=500M,node=1\n"
    ) == [*[(0, 60, Resources(4000, 3 * 2**29, 2))] * 2, (9, 60, Resources(1000, 500 * 2**20, 1))]


def test_equal_rows_of_a_node_list_form_a_pool():
    text = b"sn,cpu_milli,memory_mib,gpu,model\na,8000,1024,0,\nb,4000,1024,2,T4\nc,8000,1024,,\n"
    pools = [NodePool(2, Resources(8000, 2**30, 0, 110)), NodePool(1, Resources(4000, 2**30, 2, 110))]
    notes = ["rows left out (a total): 5", "these columns are ignored: model"]
    assert read_node_list(text + b"Total,20000,3072,2") == (pools, notes)
    with pytest.raises(TraceError, match="row 5: expected the size of a node"):
        read_node_list(text + b"d,0,1024")
