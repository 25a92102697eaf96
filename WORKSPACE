workspace(name = "troupe")

load("//:deps.bzl", "troupe_dependencies")

troupe_dependencies()
