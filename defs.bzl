"""Public macros for programs that use Troupe. They work in any workspace; see docs/guides/cluster-actors.md."""

load("//proto:library.bzl", "proto_library")
load("//third_party:program.bzl", "program")

troupe_proto_library = proto_library

troupe_binary = program
