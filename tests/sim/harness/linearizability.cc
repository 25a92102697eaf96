#include "tests/sim/harness/linearizability.h"

#include <glog/logging.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe::sim {
namespace {

using KeyValue = std::optional<std::string>;

bool HasResult(const Operation& operation) {
  const absl::Status& status = operation.status;
  return !operation.cut_off && (status.ok() || absl::IsNotFound(status) || absl::IsFailedPrecondition(status));
}

bool MayHaveWritten(const Operation& operation) {
  return operation.line.verb != "get" && (operation.cut_off || !absl::IsUnavailable(operation.status));
}

// Applies the operation to `value`. Returns false if it could not have had its result then.
bool TakesEffect(const Operation& operation, KeyValue& value) {
  const std::vector<std::string>& arguments = operation.line.arguments;
  const std::string& verb = operation.line.verb;
  if (HasResult(operation) && absl::IsNotFound(operation.status)) return !value.has_value();
  if (HasResult(operation) && !operation.status.ok()) return verb == "cas" && value != arguments[1];
  if (verb == "get") return value == operation.result;
  if (verb == "cas" && value != arguments[1]) return false;
  value = verb == "del" ? KeyValue() : arguments.back();
  return true;
}

bool HasLinearization(const std::vector<const Operation*>& operations) {
  CHECK_LE(operations.size(), 64);
  using Prefix = std::pair<uint64_t, KeyValue>;  // the operations that are placed, and the value after them
  std::set<Prefix> seen;
  std::vector<Prefix> open{{0, std::nullopt}};
  while (!open.empty()) {
    const auto [placed, value] = std::move(open.back());
    open.pop_back();
    Instant first_return = Instant::Never();
    for (size_t i = 0; i < operations.size(); ++i) {
      const bool required = (placed >> i & 1) == 0 && HasResult(*operations[i]);
      if (required) first_return = std::min(first_return, operations[i]->returned);
    }
    if (first_return == Instant::Never()) return true;
    for (size_t i = 0; i < operations.size(); ++i) {
      if ((placed >> i & 1) == 1 || operations[i]->called > first_return) continue;
      Prefix next{placed | uint64_t{1} << i, value};
      if (TakesEffect(*operations[i], next.second) && seen.insert(next).second) open.push_back(std::move(next));
    }
  }
  return false;
}

}  // namespace

absl::Status CheckLinearizable(const std::vector<Operation>& history) {
  std::map<std::string, std::vector<const Operation*>> by_key;
  for (const Operation& operation : history) {
    const std::string& verb = operation.line.verb;
    if (verb != "set" && verb != "cas" && verb != "del" && verb != "get") continue;
    if (HasResult(operation) || MayHaveWritten(operation)) by_key[operation.line.arguments[0]].push_back(&operation);
  }
  for (const auto& [key, operations] : by_key) {
    if (HasLinearization(operations)) continue;
    std::string text = absl::StrCat("the operations on ", key, " have no linearization:\n");
    for (const Operation* operation : operations) {
      absl::StrAppend(&text, "  after ", absl::FormatDuration(operation->returned - operation->called), " ",
                      operation->status.ToString(), " ", operation->result, ": ", PrintPlan({operation->line}));
    }
    return absl::InternalError(text);
  }
  return absl::OkStatus();
}

}  // namespace troupe::sim
