#!/usr/bin/env python3
"""Makes the record of a long run from a real one, by repeating ten steady seconds with times and counters moving on.

usage: stretch_record.py RECORD.jsonl.gz FROM_SECOND MINUTES >events.jsonl
"""

import gzip
import itertools
import json
import sys
from collections.abc import Iterator
from datetime import datetime, timedelta
from typing import Any

Event = dict[str, Any]

SECOND = 10**9
WINDOW_SECONDS = 10
COUNTERS = ("cpu_us", "io_write", "net_received", "net_sent", "peer_sent", "peer_received", "fsyncs", "proposals")
# In one window, at the clients' default rates.
REVISIONS = 700
ETCD_WRITES_OF_CLIENT = 100
API_WRITES = 20
# A register's value has the number of the write times this, and that of its writer.
WRITERS_IN_VALUE = 1000


class Stretcher:
    def __init__(self, events: list[Event], from_second: float) -> None:
        self.events = events
        self.start = events[0]["mono_ns"] + int(from_second * SECOND)
        self.end = self.start + WINDOW_SECONDS * SECOND
        self.first_wall = datetime.fromisoformat(events[0]["wall"][:26].rstrip("Z"))
        self.window = [event for event in events if self.start <= event["mono_ns"] < self.end and is_steady(event)]

        readings: dict[tuple[str, str, str], list[int]] = {}
        for event in self.window:
            for name, value in (event.get("usage") or event.get("metrics") or {}).items():
                if name in COUNTERS:
                    readings.setdefault(counter_key(event, name), []).append(value)
        # The readings span only nine of the ten seconds.
        self.growth = {key: int((values[-1] - values[0]) * 1.2) for key, values in readings.items()}

    def stretch(self, copies: int) -> Iterator[Event]:
        yield from (dict(event) for event in self.events if event["mono_ns"] < self.end)
        for copy, event in itertools.product(range(1, copies + 1), self.window):
            yield self.shift(event, copy, event)
        for event in self.events:
            if event["mono_ns"] >= self.end:
                later = self.shift(event, copies, event)
                if later["type"] in ("task-finished", "case-finished", "run-finished") and later.get("name") != "delete":
                    later["took"]["secs"] += copies * WINDOW_SECONDS
                yield later

    def shift(self, part: Any, windows: int, event: Event) -> Any:
        """A copy of a part of the event, as it would be this many windows later."""
        if isinstance(part, list):
            return [self.shift(item, windows, event) for item in part]
        if not isinstance(part, dict):
            return part

        copy = {name: self.shift(value, windows, event) for name, value in part.items()}
        if copy.get("mono_ns", 0) >= self.start - SECOND:
            copy["mono_ns"] += windows * WINDOW_SECONDS * SECOND
            elapsed = timedelta(microseconds=(copy["mono_ns"] - self.events[0]["mono_ns"]) // 1000)
            copy["wall"] = (self.first_wall + elapsed).isoformat(timespec="microseconds") + "123Z"
        for name in copy.keys() & COUNTERS:
            copy[name] += windows * self.growth.get(counter_key(event, name), 0)
        if "rss" in copy:
            # Real memory is never constant.
            copy["rss"] += 4096 * (windows * 7919 % 97)
        shift_writes(copy, windows)
        return copy


def is_steady(event: Event) -> bool:
    return event["type"] in ("called", "used", "etcd", "metrics") or event.get("notice") == "data-hash"


def counter_key(event: Event, name: str) -> tuple[str, str, str]:
    return event.get("node", ""), event.get("component", ""), name


def shift_writes(part: Event, windows: int) -> None:
    writes = windows * ETCD_WRITES_OF_CLIENT
    if part.get("revision"):
        part["revision"] += windows * REVISIONS
    if "term" in part and "index" in part:
        part["index"] += windows * REVISIONS
    if isinstance(part.get("own"), dict):
        part["own"] = {prefix: [[ranges[0][0], ranges[-1][1] + writes]] for prefix, ranges in part["own"].items()}

    if "op" not in part or part["value"] is None:
        return
    if part["key"].startswith("own/"):
        part["value"] += writes
        part["key"] = f"{part['key'].rpartition('/')[0]}/{part['value']}"
    elif part["key"].startswith("register"):
        part["value"] += writes * WRITERS_IN_VALUE
    else:
        part["value"] += windows * API_WRITES


def main() -> None:
    record, from_second, minutes = sys.argv[1:]
    with gzip.open(record) as lines:
        stretcher = Stretcher([json.loads(line) for line in lines], float(from_second))
    for seq, event in enumerate(stretcher.stretch(int(minutes) * 60 // WINDOW_SECONDS), 1):
        print(json.dumps(event | {"seq": seq}, separators=(",", ":"), ensure_ascii=False))


if __name__ == "__main__":
    main()
