#include "durable/messaging/json_document.h"

#include <cmath>
#include <cstdint>
#include <limits>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "absl/numeric/int128.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cluster/app/call_error.h"
#include "durable/messaging/json_input.h"

namespace troupe {
namespace {

using JsonValue = nlohmann::json;
using JsonOperation = messaging::v1::UpdateStateRequest::Operation;

constexpr int kMaxJsonOperations = 1000;
// From here on, a double has no fraction, and then not even every integer.
constexpr double kCoarseDouble = 0x1p52;

// A value of the node's type, which is the node's value if that is a number.
JsonValue SampleOf(const PoolNode& node) {
  if (IsPoolObject(node)) return JsonValue::object();
  if (node.text() == PoolNode::ARRAY || node.json().starts_with('[')) return JsonValue::array();
  if (node.text() == PoolNode::STRING || node.json().starts_with('"')) return "";
  return JsonValue::parse(node.json());
}

absl::Status WrongJsonType(const JsonPath& path, int keys, const PoolNode& found, const char* expected) {
  return absl::FailedPreconditionError(
      absl::StrCat("the value at ", QuotedExcerpt(absl::StrJoin(path.begin(), path.begin() + keys, ".")),
                   " has the type ", SampleOf(found).type_name(), ", and the operation needs ", expected));
}

// Leads to the object that holds the last key of a path. Without `create`, it is empty if one on the way is missing.
absl::StatusOr<PoolTree::Trail> FindJsonParent(PoolTree& tree, const JsonPath& path, bool create) {
  PoolTree::Trail trail = {&tree.root()};
  trail.reserve(static_cast<size_t>(path.size()));
  for (int i = 0; i + 1 < path.size(); ++i) {
    PoolNode* node = tree.Find(*trail.back(), path[i]);
    if (node == nullptr && !create) return PoolTree::Trail();
    if (node == nullptr) node = &tree.Set(trail, path[i], JsonValue::object());
    if (!IsPoolObject(*node)) return WrongJsonType(path, i + 1, *node, "an object");
    trail.push_back(node);
  }
  return trail;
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

absl::Status SetJsonValue(PoolTree& tree, const JsonPath& path, const std::string& json) {
  const absl::StatusOr<PoolTree::Trail> trail = FindJsonParent(tree, path, /*create=*/true);
  if (!trail.ok()) return trail.status();
  JsonValue value;
  if (absl::Status parsed = ParseJsonValue(json, path, value); !parsed.ok()) return parsed;
  if (path.empty()) {
    tree.SetRoot(value);
  } else {
    tree.Set(*trail, *path.rbegin(), value);
  }
  return absl::OkStatus();
}

absl::Status RemoveJsonValue(PoolTree& tree, const JsonPath& path) {
  if (path.empty()) return SetJsonValue(tree, path, "{}");
  const absl::StatusOr<PoolTree::Trail> trail = FindJsonParent(tree, path, /*create=*/false);
  if (trail.ok() && !trail->empty()) tree.Remove(*trail, *path.rbegin());
  return trail.status();
}

absl::Status AddToJsonValue(PoolTree& tree, const JsonPath& path, const std::string& json, std::string& sum) {
  if (path.empty()) return WrongJsonType(path, 0, tree.root(), "a number");
  JsonValue addend;
  if (absl::Status parsed = ParseJsonValue(json, path, addend); !parsed.ok()) return parsed;
  if (!addend.is_number()) return absl::InvalidArgumentError("only a number can be added, not " + QuotedExcerpt(json));
  const absl::StatusOr<PoolTree::Trail> trail = FindJsonParent(tree, path, /*create=*/true);
  if (!trail.ok()) return trail.status();
  JsonValue number = 0;
  if (const PoolNode* const node = tree.Find(*trail->back(), *path.rbegin())) {
    number = SampleOf(*node);
    if (!number.is_number()) return WrongJsonType(path, path.size(), *node, "a number");
  }
  if (absl::Status added = AddJsonNumber(number, addend, path); !added.ok()) return added;
  sum = tree.Set(*trail, *path.rbegin(), number).json();
  return absl::OkStatus();
}

absl::Status ApplyJsonOperation(PoolTree& tree, const JsonOperation& operation, std::string& sum) {
  if (absl::Status valid = CheckJsonPath(operation.path()); !valid.ok()) return valid;
  if (operation.has_set_json()) return SetJsonValue(tree, operation.path(), operation.set_json());
  if (operation.has_add_json()) return AddToJsonValue(tree, operation.path(), operation.add_json(), sum);
  if (operation.remove()) return RemoveJsonValue(tree, operation.path());
  return absl::InvalidArgumentError("an operation needs set_json, remove or add_json");
}

}  // namespace

absl::Status UpdateJsonDocument(PoolTree& tree, const messaging::v1::UpdateStateRequest& request,
                                messaging::v1::UpdateStateResponse& response) {
  if (request.operations().empty() || request.operations_size() > kMaxJsonOperations) {
    return absl::InvalidArgumentError(
        absl::StrCat("an update needs 1 to ", kMaxJsonOperations, " operations, not ", request.operations_size()));
  }
  for (const JsonOperation& operation : request.operations()) {
    absl::Status applied = ApplyJsonOperation(tree, operation, *response.add_sums_json());
    // An error may be due to a row that is lacking, and the other operations still have to name theirs.
    if (!applied.ok() && !tree.lacks_rows()) return applied;
  }
  return absl::OkStatus();
}

}  // namespace troupe
