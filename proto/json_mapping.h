// Messages as JSON.
#ifndef TROUPE_PROTO_JSON_MAPPING_H_
#define TROUPE_PROTO_JSON_MAPPING_H_

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace troupe {

struct ProtoJsonStyle {
  bool defaults = true;  // whether fields that have their default value appear
  bool indented = false;
};

// With the field names of the .proto file. Fails with kInternal, for example on a timestamp that is out of range.
absl::StatusOr<std::string> MessageAsJson(const google::protobuf::Message& message, ProtoJsonStyle style = {});

// Protobuf 3.21 turns some malformed JSON into another message: it drops a null from a list, flattens nested lists, and
// takes an unknown enum name for an unknown field.
//
// kInvalidArgument, naming the field, for such JSON. Other faults are left to protobuf's parser. The caller must have
// limited the nesting of `json`, because the check is recursive.
absl::Status CheckJsonMapping(const google::protobuf::Descriptor& type, std::string_view json);

}  // namespace troupe

#endif  // TROUPE_PROTO_JSON_MAPPING_H_
