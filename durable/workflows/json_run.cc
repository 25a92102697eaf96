#include "durable/workflows/json_run.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "durable/workflows/json_slices.h"
#include "support/sha256.h"
#include "support/text.h"

namespace troupe::durable {
namespace {

using actor::v1::Run;

constexpr int64_t kRunFormatVersion = 1;
constexpr size_t kMaxStepIdBytes = 256;
constexpr size_t kStepIdHashDigits = 32;

// UNKNOWN for any name that is not that of an error.
absl::StatusCode ErrorCodeNamed(const std::string& name) {
  for (int number = 1; number <= static_cast<int>(absl::StatusCode::kUnauthenticated); ++number) {
    const auto code = static_cast<absl::StatusCode>(number);
    if (absl::StatusCodeToString(code) == name) return code;
  }
  return absl::StatusCode::kUnknown;
}

// Reads the members of one object of the state. A member that is null counts as absent. For a member of the wrong
// type, it returns what it would for an absent one, and stores the name in `malformed`.
class RunFieldReader {
 public:
  RunFieldReader(std::string_view name, std::string_view json, std::string& malformed) : malformed_(malformed) {
    members_ = Checked(name, SliceJsonObject(json));
  }

  std::string_view Json(std::string_view name) const {
    const auto found = members_.find(name);
    return found == members_.end() ? std::string_view() : found->second;
  }
  bool Has(std::string_view name) const { return !Json(name).empty() && Json(name) != "null"; }
  bool IsTrue(std::string_view name) const { return Json(name) == "true"; }

  std::string Text(std::string_view name) { return Has(name) ? RequiredText(name) : ""; }
  std::string RequiredText(std::string_view name) { return Checked(name, DecodeJsonString(Json(name))); }

  int64_t Count(std::string_view name) {
    if (!Has(name)) return 0;
    int64_t number = 0;
    if (absl::SimpleAtoi(Absl(Json(name)), &number) && number >= 0) return number;
    malformed_ = name;
    return 0;
  }

  std::vector<std::string_view> Items(std::string_view name) {
    return Has(name) ? Checked(name, SliceJsonArray(Json(name))) : std::vector<std::string_view>();
  }

  // A bare string is a message without a code.
  Run::Error Error(std::string_view name) {
    Run::Error error;
    error.set_code(static_cast<int>(absl::StatusCode::kUnknown));
    if (!Has(name) || Json(name).starts_with('"')) {
      error.set_message(Text(name));
      return error;
    }
    RunFieldReader fields(name, Json(name), malformed_);
    error.set_code(static_cast<int>(ErrorCodeNamed(fields.Text("code"))));
    error.set_message(fields.Text("message"));
    return error;
  }

 private:
  template <typename T>
  T Checked(std::string_view name, std::optional<T> value) {
    if (!value.has_value() && malformed_.empty()) malformed_ = name;
    return std::move(value).value_or(T());
  }

  std::string& malformed_;
  JsonMembers members_;
};

Run::Entry ReadRunEntry(std::string_view json, std::string& malformed) {
  RunFieldReader fields("log", json, malformed);
  Run::Entry entry;
  // A kind of a later SDK stays unspecified, so that the run's result can still be read.
  Run::Entry::Kind kind = Run::Entry::KIND_UNSPECIFIED;
  if (Run::Entry::Kind_Parse(absl::AsciiStrToUpper(fields.RequiredText("kind")), &kind)) entry.set_kind(kind);
  entry.set_name(fields.Text("name"));
  entry.set_until_ms(fields.Count("until_ms"));
  entry.set_done_ms(fields.Count("done_ms"));
  entry.set_unsent(fields.IsTrue("unsent"));
  entry.set_timed_out(fields.IsTrue("timed_out"));
  entry.set_result_json(std::string(fields.Json("result")));
  if (fields.Has("error")) *entry.mutable_error() = fields.Error("error");
  return entry;
}

Run ReadRunSummary(RunFieldReader& state, std::string& malformed) {
  Run run;
  Run::Status status = Run::STATUS_UNSPECIFIED;
  if (Run::Status_Parse(absl::AsciiStrToUpper(state.RequiredText("status")), &status)) run.set_status(status);
  if (run.status() == Run::STATUS_UNSPECIFIED) malformed = "status";
  run.set_started_ms(state.Count("started_ms"));
  run.set_ended_ms(state.Count("ended_ms"));
  run.set_epoch(static_cast<uint64_t>(state.Count("epoch")));
  run.set_cancel_requested(state.Has("cancel"));
  if (run.status() == Run::FAILED || run.status() == Run::CANCELLED) *run.mutable_error() = state.Error("error");
  if (run.status() == Run::CANCELLED) run.mutable_error()->set_code(static_cast<int>(absl::StatusCode::kCancelled));
  return run;
}

void AddRunDetails(RunFieldReader& state, std::string& malformed, Run& run) {
  run.set_input_json(std::string(state.Json("input")));
  if (run.status() == Run::COMPLETED) {
    run.set_result_json(state.Has("result") ? std::string(state.Json("result")) : "null");
  }
  for (const std::string_view json : state.Items("log")) *run.add_entries() = ReadRunEntry(json, malformed);
  for (const std::string_view json : state.Items("signals")) {
    RunFieldReader fields("signals", json, malformed);
    Run::Signal& signal = *run.add_unread_signals();
    signal.set_name(fields.RequiredText("name"));
    signal.set_value_json(std::string(fields.Json("value")));
  }
}

}  // namespace

absl::StatusOr<ConvertedRun> RunFromJson(const std::string& actor, std::string_view state_json, RunDetail detail) {
  std::string malformed;
  RunFieldReader state("state", state_json, malformed);
  // An ordinary actor's state may happen to have a member of this name, too.
  const int64_t version = state.Count("workflow");
  if (version == 0) {
    return absl::FailedPreconditionError(absl::StrCat(Escaped(actor), " is an actor, but not the run of a workflow"));
  }
  // The version is not shown, since it may be an ordinary actor's data, which the caller may not be allowed to see.
  if (version != kRunFormatVersion) {
    return absl::FailedPreconditionError(
        absl::StrCat(Escaped(actor), " is not the run of a workflow in a format that this node reads"));
  }
  ConvertedRun converted;
  converted.run = ReadRunSummary(state, malformed);
  converted.run.set_actor(actor);
  if (detail == RunDetail::kWhole) {
    AddRunDetails(state, malformed, converted.run);
    converted.turn_error = state.Error("turn_error").message();
  }
  if (malformed.empty()) return converted;
  return absl::DataLossError(
      absl::StrCat("the state of ", Escaped(actor), " has a malformed field ", Quoted(malformed)));
}

bool HasFinished(const Run& run) {
  return run.status() == Run::COMPLETED || run.status() == Run::FAILED || run.status() == Run::CANCELLED;
}

std::string StepActorOf(const Run& run, int index) {
  const std::string& step = run.entries(index).name();
  const std::string suffix = absl::StrCat("/", run.started_ms(), ".", run.epoch(), ".", index);
  std::string prefix = run.actor();
  if (prefix.size() + suffix.size() > kMaxStepIdBytes) {
    Sha256 hash;
    hash.Add(run.actor());
    prefix = absl::BytesToHexString(hash.Finish()).substr(0, kStepIdHashDigits);
  }
  return absl::StrCat(step.substr(0, step.rfind('.')), ":", prefix, suffix);
}

}  // namespace troupe::durable
