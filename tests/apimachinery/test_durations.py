"""The duration parser, and the grammar that each of its callers accepts."""

import pytest

from orchestrator.api.cel.library.times import parse_duration
from orchestrator.apimachinery.durations import parse_duration_with_days, parse_go_duration, parse_nanoseconds
from orchestrator.apiserver import flags
from orchestrator.apiserver.http.deadline import parse_timeout
from orchestrator.apiserver.reads import past
from orchestrator.cli.remote import durations, point_in_time
from orchestrator.cluster import config, kubelet_settings
from orchestrator.controllers.jobs.schedule import CronSchedule
from orchestrator.network.gateway_api import matching
from orchestrator.scheduler.profiles.plugin_args import DynamicResourcesArgs

short_durations = pytest.mark.parametrize(("text", "seconds"), [("500us", 0.0005), (".5s", 0.5)])
CALLERS = {
    "timeout parameter": parse_timeout,
    "server flag": lambda text: flags._read_duration_flag({"flag": text}, "flag", 0.0),
    "command line": durations.parse_duration_argument,
    "kubelet setting": kubelet_settings.SETTING_PARSERS["shutdownGracePeriod"],
    "scheduler argument": lambda text: DynamicResourcesArgs(binding_timeout=text).binding_seconds,
    "CEL": lambda text: parse_duration(text).nanos / 1e9,
}


@short_durations
@pytest.mark.parametrize("caller", CALLERS)
def test_callers_agree_on_short_durations(caller, text, seconds):
    assert CALLERS[caller](text) == seconds


@short_durations
def test_the_history_age_may_include_a_short_duration(text, seconds):
    assert config.parse_history({"age": f"1d{text}"}).seconds == 86400 + seconds


@short_durations
def test_an_earlier_time_may_be_a_short_duration_ago(text, seconds):
    assert point_in_time.format_point_in_time(text, None) == text
    assert past._parse_past_reference(text, 100.0).at == round((100 - seconds) * 1000)


@pytest.mark.parametrize(("text", "period"), [("500us", 1), (".5s", 1), (" 1m.5s ", 60), ("3000ms", 3)])
def test_a_cron_period_is_rounded_down_to_at_least_one_second(text, period):
    assert CronSchedule(f"@every {text}").period == period


@pytest.mark.parametrize(("text", "seconds"), [("500us", 0), (".5s", 0), ("-1s", 0), (None, 0), ("1m500ms", 60.5)])
def test_a_gateway_timeout_outside_the_gateway_grammar_is_ignored(text, seconds):
    assert matching._parse_duration(text) == seconds


def test_nanoseconds_are_exact():
    assert parse_nanoseconds("-2562047h47m16.854775807s") == 1 - 2**63


def test_days_are_not_a_unit_of_go():
    assert parse_duration_with_days("1.5d") == 36 * 3600
    with pytest.raises(ValueError, match='unknown unit "d"'):
        parse_go_duration("1.5d")


@pytest.mark.parametrize("text", ["", "0", "5", "-5s", "+5s", "5 s", "s"])
def test_a_setting_needs_a_unit_and_has_no_sign(text):
    with pytest.raises(ValueError, match="expected a duration such as"):
        parse_duration_with_days(text)
