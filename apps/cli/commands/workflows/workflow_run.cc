#include "apps/cli/commands/workflows/workflow_run.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "apps/cli/shell/json_slices.h"
#include "support/sha256.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr std::string_view kRunFormatVersion = "1";
constexpr size_t kMaxStepIdBytes = 256;
constexpr size_t kStepIdHashDigits = 32;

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

  std::optional<int64_t> Count(std::string_view name) {
    if (!Has(name)) return std::nullopt;
    int64_t number = 0;
    if (absl::SimpleAtoi(Absl(Json(name)), &number) && number >= 0) return number;
    malformed_ = name;
    return std::nullopt;
  }

  std::vector<std::string_view> Items(std::string_view name) {
    return Has(name) ? Checked(name, SliceJsonArray(Json(name))) : std::vector<std::string_view>();
  }

  // A bare string is a message without a code.
  std::optional<WorkflowRun::Error> Error(std::string_view name) {
    if (!Has(name)) return std::nullopt;
    if (Json(name).starts_with('"')) return WorkflowRun::Error{.code = "", .message = Text(name)};
    RunFieldReader error(name, Json(name), malformed_);
    return WorkflowRun::Error{.code = error.Text("code"), .message = error.Text("message")};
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

WorkflowRun::Entry ReadRunEntry(std::string_view json, std::string& malformed) {
  RunFieldReader entry("log", json, malformed);
  return {.kind = entry.RequiredText("kind"),
          .name = entry.Text("name"),
          .until_ms = entry.Count("until_ms"),
          .done_ms = entry.Count("done_ms"),
          .unsent = entry.IsTrue("unsent"),
          .timed_out = entry.IsTrue("timed_out"),
          .result_json = std::string(entry.Json("result")),
          .error = entry.Error("error"),
          .entry_json = std::string(json)};
}

}  // namespace

absl::StatusOr<WorkflowRun> ParseWorkflowRun(const std::string& actor, std::string_view state_json) {
  std::string malformed;
  RunFieldReader state("state", state_json, malformed);
  // An ordinary actor's state may happen to have a member of this name, too.
  if (!state.Count("workflow").has_value()) {
    return absl::NotFoundError(absl::StrCat(Escaped(actor), " is an actor, but not the run of a workflow"));
  }
  if (state.Json("workflow") != kRunFormatVersion) {
    return absl::UnimplementedError(absl::StrCat(Escaped(actor), " is stored in version ", Absl(state.Json("workflow")),
                                                 " of the format of runs, which needs a newer release of troupe"));
  }
  WorkflowRun run;
  run.actor = actor;
  run.status = state.RequiredText("status");
  run.input_json = state.Json("input");
  run.started_ms = state.Count("started_ms");
  run.ended_ms = state.Count("ended_ms");
  run.epoch = state.Count("epoch").value_or(0);
  for (const std::string_view json : state.Items("log")) run.log.push_back(ReadRunEntry(json, malformed));
  for (const std::string_view json : state.Items("signals")) {
    RunFieldReader signal("signals", json, malformed);
    run.unread_signals.push_back({signal.RequiredText("name"), std::string(signal.Json("value"))});
  }
  run.cancel_requested = state.Has("cancel");
  run.result_json = state.Json("result");
  run.error = state.Error("error");
  run.turn_error = state.Error("turn_error");
  if (malformed.empty()) return run;
  return absl::DataLossError(
      absl::StrCat("the state of ", Escaped(actor), " has a malformed field ", Quoted(malformed)));
}

std::string StepActorOf(const WorkflowRun& run, size_t index) {
  const std::string& step = run.log[index].name;
  const std::string suffix = absl::StrCat("/", run.started_ms.value_or(0), ".", run.epoch, ".", index);
  std::string prefix = run.actor;
  if (prefix.size() + suffix.size() > kMaxStepIdBytes) {
    Sha256 hash;
    hash.Add(run.actor);
    prefix = absl::BytesToHexString(hash.Finish()).substr(0, kStepIdHashDigits);
  }
  return absl::StrCat(step.substr(0, step.rfind('.')), ":", prefix, suffix);
}

bool IsWorkflowType(const actor::v1::VirtualTypeInfo& type) {
  const auto accepts = [&](const std::string& name) {
    return std::ranges::count(type.messages(), name, &actor::v1::MessageType::name) > 0;
  };
  return accepts("start") && accepts("signal") && accepts("cancel");
}

}  // namespace troupe
