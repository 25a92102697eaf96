// Protobuf 3.21 turns some malformed JSON into another message: it drops a null from a list, flattens nested lists, and
// takes an unknown enum name for an unknown field.
#ifndef TROUPE_PROTO_JSON_MAPPING_H_
#define TROUPE_PROTO_JSON_MAPPING_H_

#include <google/protobuf/descriptor.h>

#include <string_view>

#include "absl/status/status.h"

namespace troupe {

// kInvalidArgument, naming the field, for such JSON. Other faults are left to protobuf's parser. The caller must have
// limited the nesting of `json`, because the check is recursive.
absl::Status CheckJsonMapping(const google::protobuf::Descriptor& type, std::string_view json);

}  // namespace troupe

#endif  // TROUPE_PROTO_JSON_MAPPING_H_
