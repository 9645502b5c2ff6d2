"""The lines that report what the tests of a run did not check."""

from orchestrator.kubelet.runtime.notices import MAX_ENTRIES, Cause, Findings, Notice, RunRecord


def test_any_number_of_notices_takes_one_line_for_each_cause():
    notices = [Notice(cause, f"text {number}", cause, "test_a") for cause in Cause for number in range(50)]
    lines = Findings(notices * 2, []).format_lines(advisory=True)
    assert len(lines) == len(Cause)
    assert all("text 0 (test_a); text 1 (test_a); text 2 (test_a); and 47 more." in line for line in lines)


def test_a_command_cannot_break_the_line_or_control_the_terminal():
    [line] = Findings([Notice(Cause.REQUEST, "{a}\n\x1b[2J" + "b" * 1000)], []).format_lines()
    assert line.isprintable()
    assert r"{a}\n\x1b[2J" in line
    assert len(line) < 400


def test_a_rule_that_another_record_has_used_is_not_reported():
    first, second = RunRecord(), RunRecord()
    for rule in ("shared", "mistyped"):
        first.stage_rule(rule)
    second.use_rule("shared")
    findings = first.take_findings()
    findings.extend(second.take_findings())
    assert findings.format_lines()[0].startswith("no container matched mistyped. ")
    assert first.take_findings() == ([], [])


def test_a_record_that_nobody_reads_stays_small():
    record = RunRecord()
    for number in range(3 * MAX_ENTRIES):
        record.add(Cause.REQUEST, str(number))
    assert len(record.read_findings().notices) == MAX_ENTRIES
