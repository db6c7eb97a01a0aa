#!/usr/bin/env python3
"""Decides whether each series of tests/bench/churn is flat after the warm-up, and exits with 1 if one is not.

usage: churn_verdict.py SAMPLES WARM_UP_MINUTES
A line of SAMPLES has four fields, separated by tabs: seconds, subject, measure, value.
"""
import collections
import statistics
import sys

SAMPLES_MIN = 3
# How much a measure may grow: an amount, or a share of its first value if that is more. Other measures are counts, and may not grow.
ALLOWED = {
    "memory KiB": (512, 0.05),
    "descriptors": (2, 0),  # a client's connections can move to another API server
    "threads": (1, 0),  # pools start their threads on demand
    "disk KiB": (256, 0),  # a directory never shrinks
    "store KiB": (3 << 10, 0),  # rises and falls by 2.5 MiB; a log that is never truncated grows by that in a minute
    "rotated log KiB": (5 << 10, 0),  # rises and falls by one file of 10 MiB
}


def judge(samples, warm_up_s):
    """Returns (subject, measure, first, last, problem) for each series. The problem of a flat one is empty.

    First and last are the medians of the first and the last third, so neither a spike nor a sawtooth counts as growth.
    """
    series = collections.defaultdict(dict)
    for seconds, subject, measure, value in samples:
        if seconds >= warm_up_s:
            series[subject, measure][seconds] = value
    times = sorted({seconds for values in series.values() for seconds in values})
    if len(times) < SAMPLES_MIN:
        return [("the run", "samples", len(times), len(times), f"fewer than {SAMPLES_MIN} after the warm-up")]
    rows = []
    for (subject, measure), by_time in sorted(series.items()):
        values = [by_time[seconds] for seconds in sorted(by_time)]
        third = max(len(values) // 3, 1)
        first, last = statistics.median(values[:third]), statistics.median(values[-third:])
        amount, share = ALLOWED.get(measure, (0, 0))
        problem = ""
        if len(values) < len(times):
            problem = f"missing from {len(times) - len(values)} samples"
        elif last - first > max(amount, share * first):
            problem = "grows"
        rows.append((subject, measure, first, last, problem))
    return rows


def main(path, warm_up_minutes):
    with open(path, encoding="utf-8") as lines:
        fields = [line.rstrip("\n").split("\t") for line in lines]
    rows = judge([(int(s), subject, measure, int(v)) for s, subject, measure, v in fields], float(warm_up_minutes) * 60)
    for subject, measure, first, last, problem in rows:
        print(f"{subject:42} {measure:16} {first:9.0f} {last:9.0f}  {problem or 'flat'}")
    problems = sum(1 for row in rows if row[-1])
    print(f"{len(rows) - problems} series are flat, {problems} are not")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) == 3 else __doc__)
