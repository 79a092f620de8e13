"""Prints the results as Markdown, and gives them as JSON."""
import collections
import dataclasses
import statistics
from typing import Any

from cases import Result

LEAST_RATIO = 0.1  # in the second mean, so that no single case carries it
HIGH_RATIO = 3
WORST_CASES = 10


def _summary(results: list[Result]) -> dict[str, Any]:
    ratios = [result.ratio for result in results if result.ratio]
    return {
        "cases": len(ratios),
        "geometric_mean": statistics.geometric_mean(ratios) if ratios else None,
        "bounded_geometric_mean": statistics.geometric_mean(max(ratio, LEAST_RATIO) for ratio in ratios) if ratios else None,
        "worst": max(ratios, default=None),
        "high_cases": sum(ratio > HIGH_RATIO for ratio in ratios),
        "empty_answers": sum(not result.rows for result in results if result.ratio),
        "left_out": collections.Counter(result.left_out for result in results if result.left_out),
        "not_compared": collections.Counter(result.verdict.detail for result in results
                                            if result.ratio and result.verdict.kind == "not compared"),
    }


def _summaries(results: list[Result]) -> dict[str, dict[str, Any]]:
    suites = dict.fromkeys(result.suite for result in results)
    return {suite: _summary([result for result in results if result.suite == suite]) for suite in suites}


def as_json(results: list[Result]) -> dict[str, Any]:
    return {"suites": _summaries(results),
            "cases": [{**dataclasses.asdict(result), "ratio": result.ratio, "fault": result.fault} for result in results]}


def print_results(results: list[Result]) -> None:
    summaries = _summaries(results)
    print("\nCPU time of Terrane divided by that of MongoDB: above 1, Terrane loses.\n")
    print(f"| suite | cases | geometric mean | with no ratio below {LEAST_RATIO} | worst case | cases above {HIGH_RATIO} |")
    print("|---|--:|--:|--:|--:|--:|")
    for suite, figures in summaries.items():
        if figures["cases"]:
            print(f"| {suite} | {figures['cases']} | {figures['geometric_mean']:.2f} | {figures['bounded_geometric_mean']:.2f} "
                  f"| {figures['worst']:.2f} | {figures['high_cases']} |")
    print("\n| worst cases | Terrane, µs | MongoDB, µs | ratio | repetitions |\n|---|--:|--:|--:|--:|")
    for result in sorted((result for result in results if result.ratio), key=lambda result: -(result.ratio or 0))[:WORST_CASES]:
        print(f"| {result.name} | {result.terrane_us:,.0f} | {result.mongodb_us:,.0f} | {result.ratio:.2f} | {result.repetitions} |")
    print()
    for suite, figures in summaries.items():
        for kind in ("left_out", "not_compared"):
            reasons = "".join(f"\n  {count:4} {reason}" for reason, count in figures[kind].most_common())
            print(f"{suite}, {kind.replace('_', ' ')}: {figures[kind].total()}{reasons}")
        print(f"{suite}, empty answers: {figures['empty_answers']}")
    faults = [result for result in results if result.fault]
    print(f"\ndiffering answers and refusals of Terrane: {len(faults)}")
    for result in faults:
        print(f"  {result.name}: {result.fault}")
