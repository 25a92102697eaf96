"""Evaluates the simple rules of deploy/monitoring/alerts.yml on the nodes' metrics, without their `for` delay."""

import collections
import operator
import re

import node

RULES = dict(re.findall(r"- alert: (\w+)\n +expr: (.*)", node.read_text("deploy/monitoring/alerts.yml")))
AGGREGATIONS = {"max": max, "sum": sum}
COMPARISONS = {">": operator.gt, ">=": operator.ge, "<": operator.lt, "==": operator.eq}


def scrape(target):
    """A node's series as (name, labels, value), with `up` and the labels that Prometheus adds."""
    try:
        page = target.http("/metrics", timeout=2)[2].decode() + "up 1\n"
    except OSError:
        page = "up 0\n"
    for name, labels, value in re.findall(r"(?m)^(\w+)(\{.*\})? (\S+)$", page):
        yield name, dict(re.findall(r'(\w+)="([^"]*)"', labels), job="troupe", instance=target.name), float(value)


def evaluate(expression, series):
    """The values of a PromQL expression, by their sets of labels."""
    if match := re.fullmatch(r"(.+) unless (.+)", expression):
        left, right = evaluate(match[1], series), evaluate(match[2], series)
        return {labels: left[labels] for labels in left.keys() - right.keys()}
    if match := re.fullmatch(r"(.+) (>=?|<|==) ([\d.]+)", expression):
        compare, limit = COMPARISONS[match[2]], float(match[3])
        return {labels: value for labels, value in evaluate(match[1], series).items() if compare(value, limit)}
    if match := re.fullmatch(r"(\w+) < (\d+) \* (\w+)", expression):
        left, right = evaluate(match[1], series), evaluate(match[3], series)
        return {labels: value for labels, value in left.items() if value < int(match[2]) * right[labels]}
    if match := re.fullmatch(r"(\w+) / (\w+)", expression):
        left, right = evaluate(match[1], series), evaluate(match[2], series)
        return {labels: left[labels] / right[labels] for labels in left}
    if match := re.fullmatch(r"(max|sum) by \(([\w, ]+)\) \((\S+|\w+ / \w+)\)", expression):
        groups = collections.defaultdict(list)
        for labels, value in evaluate(match[3], series).items():
            groups[frozenset(label for label in labels if label[0] in match[2].split(", "))].append(value)
        return {labels: AGGREGATIONS[match[1]](values) for labels, values in groups.items()}
    if match := re.fullmatch(r'(\w+)(?:\{(\w+)=~?"([^"]*)"\})?', expression):
        return {frozenset(labels.items()): value for name, labels, value in series
                if name == match[1] and (not match[2] or re.fullmatch(match[3], labels[match[2]]))}
    raise NotImplementedError(f"alerts.py cannot evaluate {expression}")


def holds(alert, nodes):
    return bool(evaluate(RULES[alert], [series for target in nodes for series in scrape(target)]))
