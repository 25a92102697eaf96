"""Every element of the previous release's public protos still exists unchanged. Additions are allowed."""

import pathlib
import subprocess
import tempfile
import unittest

import claims
from google.protobuf import descriptor_pb2

Field = descriptor_pb2.FieldDescriptorProto

# These calls were deleted on purpose, with their messages. The changelog has the upgrade step.
DELETED = {name for call in ("ReadBucket", "PauseDelivery", "ResumeDelivery")
           for name in (call, f"{call}Request", f"{call}Response")}


def enum_elements(scope, enums):
    for enum in enums:
        for value in enum.value:
            yield f"{scope}.{enum.name}.{value.name}", {"number": value.number}


def message_elements(scope, messages):
    for message in messages:
        name = f"{scope}.{message.name}"
        yield name, {"map entry": message.options.map_entry}
        for field in message.field:
            yield f"{name}.{field.name}", {
                "number": field.number,
                "type": Field.Type.Name(field.type) + field.type_name,
                "label": Field.Label.Name(field.label),
                "JSON name": field.json_name,
                "oneof": message.oneof_decl[field.oneof_index].name if field.HasField("oneof_index") else None,
            }
        yield from message_elements(name, message.nested_type)
        yield from enum_elements(name, message.enum_type)


def service_elements(scope, services):
    for service in services:
        yield f"{scope}.{service.name}", {}
        for method in service.method:
            yield f"{scope}.{service.name}.{method.name}", {
                "request": method.input_type,
                "response": method.output_type,
                "client streaming": method.client_streaming,
                "server streaming": method.server_streaming,
            }


def schema_of(root):
    """Compiles the protos under `root`. Returns the properties of each element, by its file and full name."""
    with tempfile.NamedTemporaryFile() as output:
        subprocess.run(["protoc", f"-I{root}", f"-o{output.name}", *root.rglob("*.proto")], check=True)
        descriptors = descriptor_pb2.FileDescriptorSet.FromString(output.read())
    schema = {}
    for file in descriptors.file:
        scope = f"{file.name}: {file.package}"
        schema.update(enum_elements(scope, file.enum_type))
        schema.update(message_elements(scope, file.message_type))
        schema.update(service_elements(scope, file.service))
    return schema


def breaking_changes(released, current):
    changes = [f"{name} was removed" for name in released if name not in current]
    for name in sorted(released.keys() & current.keys()):
        changes += [f"{name}: {key} changed from {value} to {current[name].get(key)}"
                    for key, value in released[name].items() if current[name].get(key) != value]
    return changes


class ReleasedProtosTest(unittest.TestCase):
    def test_current_protos_contain_the_previous_release(self):
        released = schema_of(pathlib.Path("tests/compat/released"))
        self.assertIn("troupe/kv/v1/kv.proto: troupe.kv.v1.GetRequest.key", released)
        kept = {name: element for name, element in released.items() if DELETED.isdisjoint(name.split("."))}
        self.assertEqual(breaking_changes(kept, schema_of(pathlib.Path("proto"))), [])


class ComparisonTest(unittest.TestCase):
    PROTO = """
        syntax = "proto3";
        package p;
        enum Color { RED = 0; BLUE = 1; }
        message Empty {}
        message A { int32 count = 1; oneof choice { string text = 2; } B child = 3; map<string, bool> tags = 4; }
        message B { message Inner { bytes data = 1; } enum State { OFF = 0; ON = 1; } }
        service S { rpc Call(A) returns (B); }
    """

    def schema_of_text(self, text):
        with tempfile.TemporaryDirectory() as directory:
            pathlib.Path(directory, "p.proto").write_text(text)
            return schema_of(pathlib.Path(directory))

    def changes_after(self, old, new):
        self.assertIn(old, self.PROTO)
        return breaking_changes(self.schema_of_text(self.PROTO), self.schema_of_text(self.PROTO.replace(old, new)))

    def test_each_kind_of_breaking_change_is_reported(self):
        for old, new, expected in (
            ("package p", "package q", "p.A was removed"),
            ("service S", "service T", "p.S was removed"),
            ("Call", "Ask", "S.Call was removed"),
            ("(A)", "(B)", "Call: request changed"),
            ("(B)", "(A)", "Call: response changed"),
            ("(A)", "(stream A)", "Call: client streaming changed"),
            ("(B)", "(stream B)", "Call: server streaming changed"),
            ("message Empty {}", "", "Empty was removed"),
            ("count", "total", "A.count was removed"),
            ("count = 1", "count = 9", "count: number changed from 1 to 9"),
            ("count = 1", 'count = 1 [json_name = "n"]', "count: JSON name changed"),
            ("int32", "int64", "count: type changed"),
            ("int32", "repeated int32", "count: label changed"),
            ("int32", "optional int32", "count: oneof changed"),
            ("B child", "A child", "child: type changed"),
            ("bool>", "string>", "TagsEntry.value: type changed"),
            ("oneof choice { string text = 2; }", "string text = 2;", "text: oneof changed"),
            ("bytes", "string", "Inner.data: type changed"),
            ("BLUE = 1", "BLUE = 2", "BLUE: number changed"),
            ("ON = 1;", "", "State.ON was removed"),
        ):
            self.assertIn(expected, "\n".join(self.changes_after(old, new)))

    def test_additions_are_allowed(self):
        for anchor, addition in (
            ("count = 1;", "oneof earlier { bool flag = 9; }"),
            ("BLUE = 1;", "GREEN = 2;"),
            ("returns (B);", "rpc Other(B) returns (A);"),
        ):
            self.assertEqual(self.changes_after(anchor, anchor + addition), [])


if __name__ == "__main__":
    claims.main()
