#include "durable/messaging/json_document.h"

#include <cmath>
#include <cstdint>
#include <limits>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/numeric/int128.h"
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cluster/app/call_error.h"
#include "durable/messaging/json_input.h"

namespace troupe {
namespace {

using JsonValue = nlohmann::json;
using JsonOperation = messaging::v1::UpdateStateRequest::Operation;

constexpr int kMaxJsonOperations = 1000;
constexpr int kMaxJsonPathKeys = 32;
// From here on, a double has no fraction, and then not even every integer.
constexpr double kCoarseDouble = 0x1p52;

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

// A sum of doubles is rounded as usual, but no whole number may be lost that way.
bool SumLosesAnInteger(const JsonValue& first, const JsonValue& second) {
  for (const JsonValue* number : {&first, &second}) {
    if (number->is_number_integer() && absl::int128(number->get<double>()) != WideInteger(*number)) return true;
  }
  double large = first.get<double>(), small = second.get<double>();
  if (std::abs(large) < std::abs(small)) std::swap(large, small);
  const double sum = large + small;
  const double added = sum - large;  // exact
  if (added == small || std::abs(sum) < kCoarseDouble) return false;
  return first.is_number_integer() || second.is_number_integer() || (added == 0 && std::abs(small) >= 1);
}

absl::Status AddJsonNumber(JsonValue& number, const JsonValue& addend, const JsonPath& path) {
  const auto refusal = [&](const char* cause, const char* fault) {
    return absl::OutOfRangeError(absl::StrCat(cause, ": the sum of ", number.dump(), " and ", addend.dump(), " at ",
                                              QuotedExcerpt(absl::StrJoin(path, ".")), " ", fault));
  };
  if (number.is_number_float() || addend.is_number_float()) {
    const double sum = number.get<double>() + addend.get<double>();
    if (!std::isfinite(sum)) return refusal("overflow", "does not fit in a double");
    if (SumLosesAnInteger(number, addend)) {
      return refusal("loss of precision", "would be rounded to a double; keep to integers of up to 64 bits");
    }
    number = sum;
    return absl::OkStatus();
  }
  const absl::int128 sum = WideInteger(number) + WideInteger(addend);
  if (sum < std::numeric_limits<int64_t>::min() || sum > std::numeric_limits<uint64_t>::max()) {
    return refusal("overflow", "does not fit in 64 bits");
  }
  number = sum < 0 ? JsonValue(static_cast<int64_t>(sum)) : JsonValue(static_cast<uint64_t>(sum));
  return absl::OkStatus();
}

absl::Status SetJsonValue(JsonValue& root, const JsonPath& path, const std::string& json) {
  if (path.empty()) return ParseJsonValue(json, path, root);
  const absl::StatusOr<JsonValue*> parent = FindJsonParent(root, path, /*create=*/true);
  return parent.ok() ? ParseJsonValue(json, path, (**parent)[*path.rbegin()]) : parent.status();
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
  if (absl::Status parsed = ParseJsonValue(json, path, addend); !parsed.ok()) return parsed;
  if (!addend.is_number()) return absl::InvalidArgumentError("only a number can be added, not " + QuotedExcerpt(json));
  const absl::StatusOr<JsonValue*> parent = FindJsonParent(root, path, /*create=*/true);
  if (!parent.ok()) return parent.status();
  JsonValue& number = *(*parent)->emplace(*path.rbegin(), 0).first;
  if (!number.is_number()) return WrongJsonType(path, path.size(), number, "a number");
  absl::Status added = AddJsonNumber(number, addend, path);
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
  if (absl::Status parsed = ParseJsonValue(json, JsonPath(), root); !parsed.ok()) return parsed;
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
