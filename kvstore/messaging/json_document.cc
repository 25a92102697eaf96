#include "kvstore/messaging/json_document.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <nlohmann/json.hpp>

#include "absl/numeric/int128.h"
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cluster/app/call_error.h"

namespace troupe {
namespace {

using JsonValue = nlohmann::json;
using JsonPath = google::protobuf::RepeatedPtrField<std::string>;
using JsonOperation = messaging::v1::UpdateStateRequest::Operation;

constexpr int kMaxJsonOperations = 1000;
constexpr int kMaxJsonPathKeys = 32;
// The library parses without recursion, but recurses to print.
constexpr int kMaxJsonDepth = 64;

bool FitsDepth(const JsonValue& value, int levels) {
  if (!value.is_structured()) return true;
  return levels > 0 &&
         std::all_of(value.begin(), value.end(), [&](const JsonValue& child) { return FitsDepth(child, levels - 1); });
}

// Parses a client's value, which will be inside `depth` objects.
absl::Status ParseJsonValue(const std::string& json, int depth, JsonValue& value) {
  value = JsonValue::parse(json, /*cb=*/nullptr, /*allow_exceptions=*/false);
  // The parser would take a NUL for the end of its input.
  if (value.is_discarded() || json.find('\0') != std::string::npos) {
    return absl::InvalidArgumentError(QuotedExcerpt(json) + " is not valid JSON");
  }
  if (depth == 0 && !value.is_object()) {
    return absl::InvalidArgumentError("a document must be a JSON object, not " + QuotedExcerpt(json));
  }
  if (FitsDepth(value, kMaxJsonDepth - depth)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("a document has at most ", kMaxJsonDepth, " levels of nesting"));
}

absl::Status CheckJsonPath(const JsonPath& path) {
  if (path.size() <= kMaxJsonPathKeys) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("a path has at most ", kMaxJsonPathKeys, " keys"));
}

absl::Status WrongJsonType(const JsonPath& path, int keys, const JsonValue& found, const char* expected) {
  return absl::FailedPreconditionError(
      absl::StrCat("the value at ", QuotedExcerpt(absl::StrJoin(path.begin(), path.begin() + keys, ".")),
                   " has the type ", found.type_name(), ", and the operation needs ", expected));
}

// The object that holds the last key of a path. Without `create`, it is null if an object on the way is missing.
absl::StatusOr<JsonValue*> FindJsonParent(JsonValue& root, const JsonPath& path, bool create) {
  JsonValue* parent = &root;
  for (int i = 0; i + 1 < path.size(); ++i) {
    if (!create && !parent->contains(path[i])) return nullptr;
    parent = &*parent->emplace(path[i], JsonValue::object()).first;
    if (!parent->is_object()) return WrongJsonType(path, i + 1, *parent, "an object");
  }
  return parent;
}

absl::int128 WideInteger(const JsonValue& number) {
  return number.is_number_unsigned() ? absl::int128(number.get<uint64_t>()) : absl::int128(number.get<int64_t>());
}

absl::Status AddJsonNumber(JsonValue& number, const JsonValue& addend) {
  if (number.is_number_float() || addend.is_number_float()) {
    const double sum = number.get<double>() + addend.get<double>();
    if (!std::isfinite(sum)) return absl::OutOfRangeError("overflow: the sum does not fit in a double");
    number = sum;
    return absl::OkStatus();
  }
  const absl::int128 sum = WideInteger(number) + WideInteger(addend);
  if (sum < std::numeric_limits<int64_t>::min() || sum > std::numeric_limits<uint64_t>::max()) {
    return absl::OutOfRangeError("overflow: the sum does not fit in 64 bits");
  }
  number = sum < 0 ? JsonValue(static_cast<int64_t>(sum)) : JsonValue(static_cast<uint64_t>(sum));
  return absl::OkStatus();
}

absl::Status SetJsonValue(JsonValue& root, const JsonPath& path, const std::string& json) {
  if (path.empty()) return ParseJsonValue(json, 0, root);
  const absl::StatusOr<JsonValue*> parent = FindJsonParent(root, path, /*create=*/true);
  return parent.ok() ? ParseJsonValue(json, path.size(), (**parent)[*path.rbegin()]) : parent.status();
}

absl::Status RemoveJsonValue(JsonValue& root, const JsonPath& path) {
  if (path.empty()) {
    root.clear();
    return absl::OkStatus();
  }
  const absl::StatusOr<JsonValue*> parent = FindJsonParent(root, path, /*create=*/false);
  if (parent.ok() && *parent != nullptr) (*parent)->erase(*path.rbegin());
  return parent.status();
}

absl::Status AddToJsonValue(JsonValue& root, const JsonPath& path, const std::string& json, std::string& sum) {
  if (path.empty()) return WrongJsonType(path, 0, root, "a number");
  JsonValue addend;
  if (absl::Status parsed = ParseJsonValue(json, path.size(), addend); !parsed.ok()) return parsed;
  if (!addend.is_number()) return absl::InvalidArgumentError("only a number can be added, not " + QuotedExcerpt(json));
  const absl::StatusOr<JsonValue*> parent = FindJsonParent(root, path, /*create=*/true);
  if (!parent.ok()) return parent.status();
  JsonValue& number = *(*parent)->emplace(*path.rbegin(), 0).first;
  if (!number.is_number()) return WrongJsonType(path, path.size(), number, "a number");
  absl::Status added = AddJsonNumber(number, addend);
  sum = number.dump();
  return added;
}

absl::Status ApplyJsonOperation(JsonValue& root, const JsonOperation& operation, std::string& sum) {
  if (absl::Status valid = CheckJsonPath(operation.path()); !valid.ok()) return valid;
  if (operation.has_set_json()) return SetJsonValue(root, operation.path(), operation.set_json());
  if (operation.has_add_json()) return AddToJsonValue(root, operation.path(), operation.add_json(), sum);
  if (operation.remove()) return RemoveJsonValue(root, operation.path());
  return absl::InvalidArgumentError("an operation needs set_json, remove or add_json");
}

}  // namespace

absl::StatusOr<std::string> MakeJsonDocument(const std::string& json) {
  JsonValue root;
  if (absl::Status parsed = ParseJsonValue(json, 0, root); !parsed.ok()) return parsed;
  return root.dump();
}

absl::StatusOr<std::string> ReadJsonDocument(const std::string& document,
                                             const messaging::v1::GetStateRequest& request) {
  if (absl::Status valid = CheckJsonPath(request.path()); !valid.ok()) return valid;
  if (request.path().empty()) return document;
  const JsonValue root = JsonValue::parse(document);
  const JsonValue* value = &root;
  for (const std::string& key : request.path()) {
    if (!value->contains(key)) return std::string();
    value = &value->at(key);
  }
  return value->dump();
}

absl::StatusOr<std::string> UpdateJsonDocument(const std::string& document,
                                               const messaging::v1::UpdateStateRequest& request,
                                               messaging::v1::UpdateStateResponse& response) {
  if (request.operations().empty() || request.operations_size() > kMaxJsonOperations) {
    return absl::InvalidArgumentError(
        absl::StrCat("an update needs 1 to ", kMaxJsonOperations, " operations, not ", request.operations_size()));
  }
  JsonValue root = JsonValue::parse(document);
  for (const JsonOperation& operation : request.operations()) {
    if (absl::Status applied = ApplyJsonOperation(root, operation, *response.add_sums_json()); !applied.ok()) {
      return applied;
    }
  }
  return root.dump();
}

}  // namespace troupe
