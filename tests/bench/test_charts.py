"""The charts of HTML reports."""

from xml.etree import ElementTree

import pytest

from orchestrator.bench.charts import choose_ticks, render_bar_chart, render_line_chart


@pytest.mark.parametrize("maximum", [0.0004, 0.3, 1, 6, 7, 599, 600, 150_000])
def test_the_axis_covers_the_largest_value_with_few_ticks(maximum):
    ticks = choose_ticks(maximum)
    assert ticks[0] == 0
    assert ticks[-2] < maximum <= ticks[-1] * (1 + 1e-9)
    assert len(ticks) <= 7


def test_bars_are_proportional_and_names_are_escaped():
    figure = ElementTree.fromstring(render_bar_chart("a & b", {"<large>": 4, "small": 1}))
    assert [float(bar.get("width")) for bar in figure.iter("rect")] == [400, 100]
    assert "<large>" in [text.text for text in figure.iter("text")]


def test_a_line_spans_the_axes_and_an_empty_chart_is_valid():
    figure = ElementTree.fromstring(render_line_chart("t", {"pods": [(0, 0), (6, 60)]}, x_label="s", y_label="n"))
    assert figure.find("svg/polyline").get("points") == "60.0,226.0 550.0,26.0"
    assert ElementTree.fromstring(render_line_chart("t", {}, x_label="s", y_label="n")).find("svg/polyline") is None
