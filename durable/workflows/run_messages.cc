#include "durable/workflows/run_messages.h"

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "durable/workflows/json_fields.h"
#include "support/text.h"

namespace troupe::durable {
namespace {

// A message's argument. One that is absent or null counts as an empty object.
class RunArgument {
 public:
  explicit RunArgument(const RunMessage& message)
      : message_(message),
        fields_("argument", message.json.empty() || message.json == "null" ? std::string_view("{}") : message.json,
                malformed_) {}

  JsonFields& fields() { return fields_; }
  // To be called after the members have been read. A misspelled member must not silently count as absent.
  absl::Status Check(std::initializer_list<std::string_view> names, const char* usage) const {
    const auto is_known = [&](const auto& member) { return std::ranges::count(names, member.first) > 0; };
    if (malformed_.empty() && (message_.was_stored || std::ranges::all_of(fields_.members(), is_known))) {
      return absl::OkStatus();
    }
    return absl::InvalidArgumentError(absl::StrCat(message_.method, " takes ", usage));
  }

 private:
  const RunMessage& message_;
  std::string malformed_;
  JsonFields fields_;
};

absl::Status ApplyStart(RunMachine& machine, const RunMessage& message) {
  RunArgument argument(message);
  const bool retries = argument.fields().Flag("retry");
  const bool cancels = argument.fields().Flag("cancel");
  if (absl::Status valid = argument.Check({"input", "retry", "cancel"}, R"({"input": VALUE})"); !valid.ok())
    return valid;
  // A new run would repeat the message IDs of steps that the old one may have undone.
  if (retries && (!machine.exists() || machine.stored().status() == actor::v1::Run::PENDING)) {
    return absl::NotFoundError(absl::StrCat("the child ", Escaped(machine.name()), " cannot be retried, because it ",
                                            "does not exist; retry its parent from the child's entry"));
  }
  absl::Status started = machine.Start(argument.fields().JsonOrNull("input"), message.id, message.accepted_ms);
  if (!started.ok()) return started;
  // A child that refuses answers with its old outcome. The parent's function must not get another error in its place.
  if (retries) machine.Retry(/*from_entry=*/std::nullopt, message.accepted_ms).IgnoreError();
  if (cancels) machine.Cancel(/*withdraw=*/false, message.accepted_ms);
  return absl::OkStatus();
}

absl::StatusOr<bool> ApplySignal(RunMachine& machine, const RunMessage& message) {
  RunArgument argument(message);
  const std::string name = argument.fields().RequiredText("name");
  if (absl::Status valid = argument.Check({"name", "value"}, R"({"name": NAME, "value": VALUE})"); !valid.ok()) {
    return valid;
  }
  if (name.empty() || name.size() > kMaxEntryNameBytes) {
    return absl::InvalidArgumentError(absl::StrCat("the name of a signal has 1 to ", kMaxEntryNameBytes, " bytes"));
  }
  if (message.was_stored) return machine.Signal(name, argument.fields().JsonOrNull("value"), message.accepted_ms);
  const std::string_view value = argument.fields().Json("value");
  if (value == "null") {
    return absl::InvalidArgumentError(absl::StrCat("the value of the signal ", Quoted(name),
                                                   " is null, which the run would take for a timeout; send true"));
  }
  return machine.Signal(name, value.empty() ? "true" : value, message.accepted_ms);
}

absl::StatusOr<bool> ApplyCancel(RunMachine& machine, const RunMessage& message) {
  RunArgument argument(message);
  const bool withdraw = argument.fields().Flag("withdraw");
  if (absl::Status valid = argument.Check({"withdraw"}, R"(nothing, or {"withdraw": true})"); !valid.ok()) return valid;
  // Release 0.7 ignored a second `cancel`, and its sender may have relied on that.
  if (message.was_stored && !withdraw && machine.stored().cancels() > 0) return true;
  return machine.Cancel(withdraw, message.accepted_ms);
}

absl::Status ApplyRetry(RunMachine& machine, const RunMessage& message) {
  RunArgument argument(message);
  std::optional<uint32_t> from_entry;
  if (argument.fields().Has("from_entry")) {
    from_entry = static_cast<uint32_t>(std::min<int64_t>(argument.fields().Count("from_entry"), UINT32_MAX));
  }
  if (absl::Status valid = argument.Check({"from_entry"}, R"(nothing, or {"from_entry": N})"); !valid.ok())
    return valid;
  return machine.Retry(from_entry, message.accepted_ms);
}

// The entry that a request's context names, if that is of this start and epoch; see RequestContextOf.
std::optional<uint32_t> EntryOfContext(const pb::StoredRun& run, const std::vector<std::string_view>& context) {
  uint32_t entry = 0;
  const bool is_current = context.size() == 3 && context[0] == std::to_string(run.started_ms()) &&
                          context[1] == std::to_string(run.epoch()) && absl::SimpleAtoi(Absl(context[2]), &entry);
  return is_current ? std::optional(entry) : std::nullopt;
}

}  // namespace

absl::StatusOr<bool> ApplyRunMessage(RunMachine& machine, const RunMessage& message) {
  if (message.method == "signal") return ApplySignal(machine, message);
  if (message.method == "cancel") return ApplyCancel(machine, message);
  absl::Status status = message.method == "start" ? ApplyStart(machine, message) : ApplyRetry(machine, message);
  if (!status.ok()) return status;
  return true;
}

void AddRetryToStart(std::string& json, bool cancels) {
  if (json.ends_with('}'))
    json.insert(json.size() - 1, cancels ? R"(,"retry":true,"cancel":true)" : R"(,"retry":true)");
}

void ApplyStepDone(RunMachine& machine, const std::string& json, int64_t now_ms) {
  std::string malformed;  // Only nodes write this message.
  JsonFields fields("outcome", json, malformed);
  const std::optional<uint32_t> entry = EntryOfContext(machine.stored(), fields.Items("context"));
  if (!entry.has_value()) return;
  RunOutcome outcome;
  outcome.set_entry(*entry);
  if (fields.Has("error")) {
    *outcome.mutable_error() = fields.Error("error");
    outcome.mutable_error()->set_may_have_run(!fields.Flag("not_run"));
  } else {
    outcome.set_json(fields.JsonOrNull("reply"));
  }
  machine.OnOutcome(std::move(outcome), now_ms);
}

}  // namespace troupe::durable
