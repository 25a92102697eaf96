// Takes JSON apart without decoding its values, so that users' data keeps its digits and may be nested to any depth.
// Only brackets, quotes and separators are checked.
#ifndef TROUPE_DURABLE_WORKFLOWS_JSON_SLICES_H_
#define TROUPE_DURABLE_WORKFLOWS_JSON_SLICES_H_

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::durable {

// The JSON of each member's value, by the member's name.
using JsonMembers = std::map<std::string, std::string_view, std::less<>>;

// Each returns nullopt if `json` is malformed or of another type. The views point into `json`.
std::optional<JsonMembers> SliceJsonObject(std::string_view json);
std::optional<std::vector<std::string_view>> SliceJsonArray(std::string_view json);
std::optional<std::string> DecodeJsonString(std::string_view json);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_WORKFLOWS_JSON_SLICES_H_
