// Parses the JSON that a client gives to a state pool, and refuses what would not read back as it was written.
#ifndef TROUPE_DURABLE_MESSAGING_JSON_INPUT_H_
#define TROUPE_DURABLE_MESSAGING_JSON_INPUT_H_

#include <google/protobuf/repeated_field.h>

#include <nlohmann/json.hpp>
#include <string>

#include "absl/status/status.h"

namespace troupe {

using JsonPath = google::protobuf::RepeatedPtrField<std::string>;

absl::Status CheckJsonPath(const JsonPath& path);

// `path` is where the value will be in its document. Errors are kInvalidArgument, and name the place.
absl::Status ParseJsonValue(const std::string& json, const JsonPath& path, nlohmann::json& value);

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_JSON_INPUT_H_
