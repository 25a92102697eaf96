#include "apps/cli/commands/actors/actor_types.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "apps/cli/commands/cluster/run_cluster.h"
#include "support/nearest.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr absl::Duration kTypeHintTimeout = absl::Seconds(1);
constexpr size_t kMaxSuggestedTypes = 10;

struct KnownTypes {
  std::vector<std::string> names;
  std::vector<std::string> without_host;
  bool complete = false;  // every node has answered

  bool Contains(const std::string& type) const { return std::ranges::find(names, type) != names.end(); }
};

// A failure only costs the hint. The caller may lack the permission, for example.
KnownTypes FetchKnownTypes(CommandCall call) {
  KnownTypes known;
  if (call.virtual_actors == nullptr) return known;
  const auto listed = call.virtual_actors->ListTypes(std::min(call.invocation.settings.timeout, kTypeHintTimeout));
  if (!listed.ok()) return known;
  for (const actor::v1::VirtualTypeInfo& type : listed->types()) {
    known.names.push_back(type.name());
    if (type.hosts().empty()) known.without_host.push_back(type.name());
  }
  known.complete = listed->unreachable_nodes().empty();
  return known;
}

std::string SuggestTypes(const std::string& type, const KnownTypes& known) {
  const std::string nearest = known.Contains(type) ? "" : Nearest(type, known.names);
  const bool listed = !known.names.empty() && known.names.size() <= kMaxSuggestedTypes;
  return Harmless(absl::StrCat(nearest.empty() ? "" : absl::StrCat("nearest: ", nearest, "; "),
                               listed ? "known types: " + absl::StrJoin(known.names, ", ")
                                      : "troupe actor list shows the types that the nodes host"));
}

}  // namespace

std::vector<std::string> MessageNames(const actor::v1::VirtualTypeInfo& type) {
  KvApi::ActorView view;
  for (const actor::v1::MessageType& message : type.messages()) view.messages.push_back({.name = message.name()});
  return MessageNames(view);
}

std::string UnknownActorRemedy(CommandCall call, const std::string& name) {
  const KnownTypes known = FetchKnownTypes(call);
  if (ActorApi::IsVirtual(name)) return SuggestTypes(TypePartOf(name), known);
  if (known.Contains(name))
    return Harmless(absl::StrCat(name, " is a type of virtual actor: add an ID, as in ", name, ":a"));
  return "troupe actors lists the actors; only those that accept messages can be called";
}

std::string UnavailableActorRemedy(CommandCall call, const std::string& name) {
  const KnownTypes known = FetchKnownTypes(call);
  const std::string type = TypePartOf(name);
  if (std::ranges::count(known.without_host, type) == 0) {
    return "troupe actor list shows the type's workers, and troupe status the cluster's problems";
  }
  return Harmless(absl::StrCat("the type ", type, " has no worker: start one, or a node that hosts it",
                               known.complete ? "" : "; some nodes cannot be asked, see troupe status"));
}

std::optional<std::string> UnknownTypeError(CommandCall call, const std::string& type) {
  const KnownTypes known = FetchKnownTypes(call);
  if (!known.complete || known.Contains(type)) return std::nullopt;
  return absl::StrCat("no live node hosts the type ", Quoted(type, kMaxShownValueBytes), "\n  ",
                      SuggestTypes(type, known));
}

ExitCode ActorRequestFailed(CommandCall call, const absl::Status& status, const std::string& name) {
  if (!absl::IsNotFound(status)) return call.print.Failed(status, Effect::kReads);
  return call.print.Error(UnknownTypeError(call, TypePartOf(name)).value_or(FailureText(status, Effect::kReads)),
                          ExitCode::kNo);
}

}  // namespace troupe
