"""The docs and examples of release 0.6 (3418bbd5) name no API headers beyond those of 0.5."""

HEADERS = {}
