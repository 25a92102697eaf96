"""The repositories that Troupe needs. Call troupe_dependencies() in WORKSPACE; see docs/guides/cluster-actors.md."""

load("//third_party:debian.bzl", "coverage_stub", "debian_libraries", "debian_rules_cc")

def _unless_defined(rule, name, **kwargs):
    if not native.existing_rule(name):
        rule(name = name, **kwargs)

def troupe_dependencies():
    """Defines Bazel's rule sets from Debian's packages, so that a build needs no network.

    A repository that the workspace has already defined is left alone.
    """
    _unless_defined(debian_rules_cc, "rules_cc")
    _unless_defined(debian_libraries, "troupe_debian_libraries")

    # Bazel 4.2 names these repositories itself and would fetch them from the network.
    _unless_defined(native.local_repository, "rules_java", path = "/usr/share/bazel/rules/java")
    _unless_defined(native.local_repository, "rules_proto", path = "/usr/share/bazel/rules/proto")
    _unless_defined(native.local_repository, "bazel_skylib", path = "/usr/share/bazel/tools/skylib")
    _unless_defined(coverage_stub, "remote_coverage_tools")
