"""Fails when a limit in an SDK's in-memory test kit differs from the node's. It compares constants in the sources."""

import math
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[1]
NODE = ("durable/actors/**/*.[ch]*", "cluster/app/*.h")
KITS = ("clients/python/troupe/testing/*.py clients/python/troupe/_worker.py", "clients/typescript/src/testing/*.ts",
        "clients/go/internal/memnode/*.go")
# The name in the node, and those in KITS. None means that the kit has no such constant.
LIMITS = {
    "kMaxStateBytes": ("_MAX_STATE_BYTES", "stateBytes", "maxStateBytes"),
    "kMaxReminderBytes": ("_MAX_REMINDER_BYTES", "reminderBytes", "maxReminderBytes"),
    "kMaxReminders": ("_MAX_REMINDERS", "reminders", "maxReminders"),
    "kMaxReminderNameBytes": ("_MAX_REMINDER_NAME_BYTES", "reminderNameBytes", "maxReminderName"),
    "kMinReminderInterval": ("_MIN_INTERVAL_MS", "minIntervalMs", "minReminderInterval"),
    "kLatestReminderMs": ("_LATEST_REMINDER_MS", "END_OF_9999_MS", None),
    "kMaxTurnRows": ("_MAX_TURN_MESSAGES", "turnRows", "maxTurnMessages"),
    "kMaxTurnBytes": ("_MAX_TURN_BYTES", "turnBytes", "maxTurnBytes"),
    "kMaxTurnTells": ("_MAX_TURN_TELLS", "tells", "maxTurnTells"),
    "kMaxCallPayloadBytes": ("MAX_CALL_BYTES", "payloadBytes", "maxPayloadBytes"),
    "kMaxQueuedPayloadBytes": ("MAX_QUEUED_BYTES", "queuedPayloadBytes", "maxQueuedBytes"),
    "kMaxRequestContextBytes": ("_MAX_CONTEXT_BYTES", "contextBytes", "maxContextBytes"),
    "kMaxMethodNameBytes": ("_MAX_METHOD_BYTES", "methodBytes", "maxMethodName"),
    "kMaxMethodsOfType": ("_MAX_METHODS", "methods", "maxMethods"),
    "kMaxTypesOfWorker": (None, None, "maxTypes"),
    "kMaxVirtualIdBytes": ("_MAX_ID_BYTES", "idBytes", "maxIDBytes"),
    "kMaxQueueMessages": ("MAX_INBOX_CAPACITY", "queueMessages", "maxQueueMessages"),
    "kMaxQueueBytes": (None, "queueBytes", None),
    "kMaxDeadLetters": ("_MAX_DEAD_LETTERS", "deadLetters", "maxDeadLetters"),
    "kDeadLettersFullPause": ("_DEAD_LETTERS_FULL_PAUSE", "DEAD_LETTERS_FULL_PAUSE_MS", "deadLettersFullPause"),
    "kMaxTurnAttempts": ("_DEFAULT_ATTEMPTS", "attempts", "defaultAttempts"),
    "kMaxStalls": ("_MAX_STALLS", "MAX_STALLS", "maxStalls"),
    "kMaxWaitForHandler": ("_MAX_WAIT_FOR_METHOD", "WAIT_FOR_HANDLER_MS", "maxWaitForHandler"),
    "kMaxIdempotencyKeyBytes": ("_MAX_KEY_BYTES", "keyBytes", "maxKeyBytes"),
    "kIdempotencyRetention": ("_RECEIPT_RETENTION", "RECEIPT_MS", "keyRetention"),
    "kMaxCallDepth": ("_MAX_CALL_DEPTH", "callDepth", "maxCallDepth"),
    "idle_timeout": ("_DEFAULT_IDLE_MS", "DEFAULT_IDLE_MS", "defaultIdleTimeout"),
    "turn_timeout": ("_DEFAULT_TURN_MS", "DEFAULT_TURN_MS", "defaultTurnTimeout"),
}
MILLISECONDS = {"Millisecond": 1, "Second": 1000, "Minute": 60_000, "Hour": 3_600_000}


def read(*patterns: str) -> str:
    return "".join(path.read_text() for each in patterns for path in ROOT.glob(each) if "_test." not in path.name)


def value_of(name: str, source: str) -> int:
    """Evaluates a product of numbers and a unit of time, with an optional shift. Durations are in milliseconds."""
    pattern = rf"^(?:\t|  |const |  Duration |(?:inline )?constexpr \w+ )?{name} *[=:] ((?:\d|absl::|time\.)[^;,\n]*)"
    found = re.findall(pattern, source, re.MULTILINE)
    if len(found) != 1:
        sys.exit(f"{name} has {len(found)} definitions; if it was renamed, update LIMITS in {__file__}")
    product, _, shift = re.sub(r"absl::|time\.|['_]|(?<=\d)n|\)", "", found[0]).partition("<<")
    factors = re.split(r" \* |s\(", product.strip())
    return math.prod(MILLISECONDS.get(each) or int(each) for each in factors) << int(shift or 0)


def main() -> None:
    node, kits = read(*NODE), [read(*each.split()) for each in KITS]
    differences = []
    for limit, names in LIMITS.items():
        expected = value_of(limit, node)
        for files, kit, name in zip(KITS, kits, names, strict=True):
            if name and (actual := value_of(name, kit)) != expected:
                differences.append(f"{name} in {files} is {actual}, but the node's {limit} is {expected}")
    sys.exit("\n".join(differences) or None)


if __name__ == "__main__":
    main()
