"""Patterns for the JSON that a release printed, and their comparison with what a later build prints.

A pattern is JSON that matches itself. An object also matches one with more fields. What varies from
run to run is replaced by one of these:

    "$any", "$number", "$string"   any value, or any value of that type
    {"$like": TEXT}                a string that equals TEXT once its numbers and hashes are masked
    {"$each": PATTERN}             a list, all of whose elements match
    {"$includes": [VALUE, ...]}    a list with at least these elements

The value of a plan's hash is not promised, so any hash matches another. The scenarios confirm plans by
the hash that was printed, and that must succeed.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import reduce
from typing import Any

Json = Any

YEAR_MS = 365 * 24 * 3600 * 1000
TODAY_OR_PROCESS = re.compile(rf"{datetime.now(UTC):%Y-%m-%d}|\d@released")
# Measurements, and amounts that grow with time.
MEASURED = {
    "age_ms", "bytes", "closes_at", "cost", "duration_ms", "exhausts_at", "free_bytes",
    "memory_bytes", "micros", "opens_at", "orphans_spent", "pid", "size", "until", "uptime_ms",
}  # fmt: skip
# These depend on how a driver divides its work into passes. Only a stored journal fixes them.
SCHEDULED = {
    "cursor", "due", "effects", "facts", "last_pass", "pass", "passes_kept", "events_kept", "ribbon",
    "ribbon_len", "ribbon_shift", "seq", "step", "transitions", "trigger",
}  # fmt: skip
# These are null or not, depending on the moment or on where the binary was built.
OPTIONAL = {"commit", "committed_at", "cpu_percent"}
HISTORIES = {"after", "before", "events", "passes"}
# Sentences for people, which may be reworded.
PROSE = {
    "about", "back_to", "changed_who", "holds", "details", "failed", "hint", "last_error", "message", "moved", "not_adoptable",
    "notes", "problem", "reason", "reasons", "result", "seen", "summary", "text", "trouble", "what",
    "why", "warnings",
}  # fmt: skip
# A plan's hash, and the digests and the text from which it is computed.
PLAN_HASH = re.compile(r"\.(hash|plan|bound\.(capability|observation|spec))$")
HASHED_TEXT = ".bound.observed"


@dataclass(frozen=True)
class Difference:
    path: str
    released: Json
    found: Json
    is_rewording: bool = False


def masked(text: str) -> str:
    return re.sub(r"\b[0-9a-f]{8,}\b|\d+(\.\d+)?", "#", text)


def is_number(value: Json) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool)


def is_other_hash(path: str, released: Json, found: Json) -> bool:
    """Whether two values are both a plan's hash, or both one of its inputs."""
    if not (isinstance(released, str) and isinstance(found, str)):
        return False
    are_digests = all(re.fullmatch("[0-9a-f]{64}", text) for text in (released, found))
    return path.endswith(HASHED_TEXT) or (are_digests and bool(PLAN_HASH.search(path)))


def operator(pattern: Json) -> str | None:
    """The `$` word of a pattern that is not plain JSON."""
    word = next(iter(pattern), None) if isinstance(pattern, dict) else pattern
    known = ("$any", "$number", "$string", "$like", "$each", "$includes")
    return word if isinstance(word, str) and word in known else None


def type_of(pattern: Json) -> Json:
    if is_number(pattern) or pattern == "$number":
        return "$number"
    is_text = isinstance(pattern, str) and pattern != "$any"
    return "$string" if is_text or operator(pattern) == "$like" else "$any"


def outline(pattern: Json) -> Json:
    """The fields and types of a value, without its content."""
    if operator(pattern) == "$each" or isinstance(pattern, list):
        return "$any"
    if isinstance(pattern, dict) and not operator(pattern):
        return {key: outline(value) for key, value in pattern.items()}
    return type_of(pattern)


def each(elements: list[Json]) -> Json:
    return {"$each": reduce(merge, map(outline, elements)) if elements else "$any"}


def loosen(value: Json, begun_ms: int, is_stored: bool, key: str = "") -> Json:
    """The pattern for one output of a scenario that began at `begun_ms`."""
    if operator(value):
        return value
    if key == "rows" and not is_stored:
        return outline(value)
    if isinstance(value, dict):
        return {name: loosen(inner, begun_ms, is_stored, name) for name, inner in value.items()}
    if isinstance(value, list):
        elements = [loosen(element, begun_ms, is_stored) for element in value]
        is_history = key in HISTORIES and not any(isinstance(element, str) for element in value)
        return each(elements) if is_history and not is_stored and value else elements
    if key in OPTIONAL or (key == "due" and not is_stored):
        return "$any"
    if isinstance(value, str) and key not in PROSE and TODAY_OR_PROCESS.search(value):
        return {"$like": masked(value)}
    # Times are in milliseconds or in microseconds.
    times = (value, value / 1000) if is_number(value) else ()
    is_recent = any(0 <= time - begun_ms < YEAR_MS for time in times)
    is_spend = key == "spent" and isinstance(value, float)
    varies = is_recent or is_spend or key in MEASURED or (key in SCHEDULED and not is_stored)
    return type_of(value) if varies and value is not None else value


def merge(first: Json, second: Json) -> Json:
    """A pattern that matches whatever either one does."""
    if first == second:
        return first
    both = (first, second)
    if all(operator(side) == "$includes" for side in both):
        return {"$includes": [word for word in first["$includes"] if word in second["$includes"]]}
    if all(isinstance(side, list) for side in both) and len(first) == len(second):
        return [merge(*pair) for pair in zip(first, second, strict=True)]
    if all(isinstance(side, list) or operator(side) == "$each" for side in both):
        lists = (side if isinstance(side, list) else [side["$each"]] for side in both)
        return each([element for elements in lists for element in elements])
    if all(isinstance(side, dict) and not operator(side) for side in both):
        return {key: merge(value, second[key]) for key, value in first.items() if key in second}
    if type_of(first) != type_of(second):
        return "$any"
    if type_of(first) == "$string" and "$string" not in both:
        masks = {side["$like"] if isinstance(side, dict) else masked(side) for side in both}
        if len(masks) == 1:
            return {"$like": masks.pop()}
    return type_of(first)


def compare(pattern: Json, found: Json, path: str = "", key: str = "") -> Iterator[Difference]:
    if is_other_hash(path, pattern, found):
        return
    word = operator(pattern)
    if word == "$includes" and operator(found) == word:
        missing = [element for element in pattern[word] if element not in found[word]]
        yield from (Difference(path, element, "missing") for element in missing)
    elif word == "$each" and isinstance(found, list):
        for element in found:
            yield from compare(pattern[word], element, f"{path}[]", key)
    elif isinstance(pattern, list) and isinstance(found, list) and len(pattern) == len(found):
        for index, pair in enumerate(zip(pattern, found, strict=True)):
            yield from compare(pair[0], pair[1], f"{path}[{index}]", key)
    elif isinstance(pattern, dict) and not word and isinstance(found, dict):
        for name, inner in pattern.items():
            if name in found:
                # The notes of a plan are listed by group. Some name a weekday.
                yield from compare(inner, found[name], f"{path}.{name}", key if key == "notes" else name)
            else:
                yield Difference(f"{path}.{name}", inner, "missing")
    elif isinstance(found, str) and (word == "$like" or (isinstance(pattern, str) and not word)):
        text = pattern[word] if word else pattern
        is_prose = key in PROSE and " " in text
        if masked(text) != masked(found) or (text != found and not word and not is_prose):
            yield Difference(path, text, found, is_prose)
    elif pattern not in ("$any", type_of(found)) and not is_same(pattern, found):
        yield Difference(path, pattern, found)


def is_same(first: Json, second: Json) -> bool:
    """Unlike `==`, this tells 1 from 1.0 and from true, as a typed client does."""
    return type(first) is type(second) and first == second
