// Strict parsing (RFC 8259) of one JSON object into its top-level fields. Nested values are kept only on request,
// and their number is limited, so memory is proportional to the text, whose size the caller must limit.
#ifndef TROUPE_APPS_CLI_SHELL_JSON_FIELDS_H_
#define TROUPE_APPS_CLI_SHELL_JSON_FIELDS_H_

#include <cstddef>
#include <functional>
#include <istream>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace troupe {

// The object itself is the first level.
inline constexpr size_t kMaxJsonDepth = 32;
inline constexpr size_t kMaxJsonFields = 1000;

enum class JsonType { kNull, kBoolean, kNumber, kString, kArray, kObject };

// The type as messages name it: "a number".
const char* JsonTypeName(JsonType type);

struct JsonField {
  std::string name;
  JsonType type = JsonType::kNull;
  std::string text;                      // a decoded string, a number, true or false; empty for other types
  std::vector<JsonField> children = {};  // an object's fields, or an array's items without names
};

struct JsonLimits {
  size_t levels = 1;               // deeper values are checked, but not kept
  size_t fields = kMaxJsonFields;  // in all kept levels together, including the items of arrays
};

// Returns the fields in order, duplicates included. An error is INVALID_ARGUMENT, and quotes none of the input.
absl::StatusOr<std::vector<JsonField>> ParseJsonFields(std::string_view text, const JsonLimits& limits = {});

// Checks that `text` is exactly one JSON value, of any type and depth. The errors are those of ParseJsonFields.
absl::Status CheckJson(std::string_view text);

// A top-level array whose items are handed over one at a time, each with its own fields.
struct StreamedJsonArray {
  std::string_view name;      // the object's field; empty if the input is the array itself
  size_t max_item_bytes = 0;  // also limits the text before the first item, and after the last
  std::function<absl::Status(const JsonField& item)> take;
};

// Reads an input of any size in bounded memory, and returns its fields, with `array` left empty. It stops with the
// first error of `take`, with OUT_OF_RANGE for an item that is too large, or with INVALID_ARGUMENT.
absl::StatusOr<std::vector<JsonField>> ParseJsonStream(std::istream& in, const StreamedJsonArray& array);

struct JsonPrefix {
  bool valid = false;
  size_t size = 0;  // the bytes that were read: the whole value, or up to the error
};

// Measures the object or array that `text` begins with. Anything may follow it.
JsonPrefix MeasureJsonPrefix(std::string_view text);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_SHELL_JSON_FIELDS_H_
