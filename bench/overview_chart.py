"""Draws ratios as horizontal bars in SVG. The scale is logarithmic, so a loss is as long as the same gain."""

import html
import math
from typing import NamedTuple

WIDTH, LEFT, RIGHT, TOP, ROW = 800, 300, 730, 56, 24
GAIN, LOSS, INK, GRID = "#5b9bd5", "#e8913a", "#222222", "#dddddd"


class Bar(NamedTuple):
    title: str
    median: float
    low: float
    high: float


def text(x: float, y: float, anchor: str, content: str) -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}">{html.escape(content)}</text>'


def draw_chart(bars: list[Bar]) -> str:
    first = min(-1, math.floor(math.log2(min(bar.low for bar in bars))))
    last = max(1, math.ceil(math.log2(max(bar.high for bar in bars))))
    bottom = TOP + ROW * len(bars)

    def x_of(ratio: float) -> int:
        return round(LEFT + (RIGHT - LEFT) * (math.log2(ratio) - first) / (last - first))

    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{bottom + 12}" '
        f'font-family="sans-serif" font-size="13" fill="{INK}">',
        '<rect width="100%" height="100%" fill="white"/>',
        text(WIDTH / 2, 22, "middle", "Troupe's speed as a multiple of etcd's: the median, and the range of the runs"),
    ]
    for ratio in (2.0**power for power in range(first, last + 1)):
        parts.append(f'<path d="M{x_of(ratio)} {TOP}V{bottom}" stroke="{INK if ratio == 1 else GRID}"/>')
        parts.append(text(x_of(ratio), TOP - 8, "middle", "etcd" if ratio == 1 else f"{ratio:g}"))
    for row, bar in enumerate(bars):
        y = TOP + ROW * row + ROW // 2
        color = LOSS if bar.median < 1 else GAIN
        parts += [
            text(LEFT - 10, y + 4, "end", bar.title),
            f'<path d="M{x_of(1)} {y}H{x_of(bar.median)}" stroke="{color}" stroke-width="14"/>',
            f'<path d="M{x_of(bar.low)} {y}H{x_of(bar.high)}" stroke="{INK}"/>',
            text(WIDTH - 20, y + 4, "end", f"{bar.median:.2f}"),
        ]
    return "\n".join([*parts, "</svg>", ""])
