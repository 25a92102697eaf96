"""C++ from .proto files, by Debian's protoc and its gRPC plugin."""

load("//third_party:unity.bzl", "unity_library")

# Warnings in generated code are not ours to fix.
_COPTS = ["-w"]

# Empty in the checkout, and external/troupe in a workspace that depends on Troupe.
_ROOT = Label("//proto").workspace_root

# gRPC's health and reflection services are in third_party/grpc.
_PROTOC = "protoc -I{root}proto -I{root}third_party ".format(root = _ROOT + "/" if _ROOT else "")

# protoc gives two static arrays the same names in every file. This renames them in the lines that define and use them.
_RENAME = "/^static const |^ +schemas, file_default_instances,/s/\\b(schemas|file_default_instances)\\b/\\1_{label}/g"

def _generate(name, src, suffix, cmd):
    base = src[:-len(".proto")] + suffix
    native.genrule(
        name = name,
        srcs = native.glob(["troupe/**/*.proto"]) + ["//third_party:grpc_protos"],
        outs = [base + ".h", base + ".cc"],
        cmd = cmd,
    )
    return base

def _library(name, bases, deps, tags = []):
    unity_library(
        name = name,
        srcs = [base + ".cc" for base in bases],
        hdrs = [base + ".h" for base in bases],
        copts = _COPTS,
        # The .proto files import each other from proto/, so the generated files do too.
        includes = ["."],
        tags = tags,
        deps = deps,
    )

def proto_messages(name, protos, deps = []):
    """A library of the messages in several files, which are compiled together.

    Args:
      name: the library, which is private.
      protos: maps a label, by which other packages depend on one file's messages, to that file and the label's visibility.
      deps: the libraries of imported files.
    """
    bases = []
    for label, (src, visibility) in protos.items():
        generate = _PROTOC + "--cpp_out=$(RULEDIR) " + src
        rename = "sed -Ei '%s' $(RULEDIR)/%s.pb.cc" % (_RENAME.format(label = label), src[:-len(".proto")])
        bases.append(_generate(label + "_cc", src, ".pb", generate + " && " + rename))
        native.alias(name = label, actual = name, visibility = visibility)
    _library(name, bases, deps + ["//third_party:protobuf"])

def proto_stubs(name, protos, visibility, tags = []):
    """A library of gRPC stubs. They are apart from the messages because gRPC's headers cost seconds a file.

    Args:
      name: the library, which is private.
      protos: maps the label of a file's messages to that file. Other packages depend on LABEL_grpc.
      visibility: that of these labels.
      tags: those of the library and these labels.
    """
    bases = []
    for label, src in protos.items():
        plugin = "--plugin=protoc-gen-grpc=/usr/bin/grpc_cpp_plugin --grpc_out=$(RULEDIR) "
        bases.append(_generate(label + "_grpc_cc", src, ".grpc.pb", _PROTOC + plugin + src))
        native.alias(name = label + "_grpc", actual = name, tags = tags, visibility = visibility)
    _library(name, bases, [":" + label for label in protos] + ["//third_party:grpc"], tags)
