"""What the wings of actor/ share in their BUILD files."""

# The packages that may use what actor/ offers beyond its own wings.
UPWARD = [
    "//:server_and_above",
    "//actor:__subpackages__",
    "//cluster:__subpackages__",
    "//durable:__subpackages__",
    "//kvstore:__subpackages__",
    "//tests:__subpackages__",
]
