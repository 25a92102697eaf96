#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "apps/cli/commands/cluster/run_cluster.h"
#include "apps/cli/commands/command_call.h"
#include "support/text.h"

namespace troupe {
namespace {

// Actors by their nodes and supervisors, in the order in which they were spawned.
using ActorsBySupervisor = std::map<std::pair<std::string, uint64_t>, std::vector<KvApi::ActorView>>;

std::string NameOf(const KvApi::ActorView& actor) {
  return actor.name.empty() ? absl::StrCat(Harmless(actor.type), " #", actor.id) : Harmless(actor.name);
}

std::string About(const KvApi::ActorView& actor) {
  std::string text = absl::StrCat(Grouped(actor.handled), " handled");
  if (actor.state != "running") absl::StrAppend(&text, ", ", actor.state);
  if (actor.mailbox_depth > 0) absl::StrAppend(&text, ", ", actor.mailbox_depth, " wait");
  if (actor.restarts == 0) return text;
  return absl::StrCat(text, ", ", Counted(actor.restarts, "restart", "restarts"), ": ", Harmless(actor.last_failure));
}

// An actor whose line is due, with what stands before it.
struct Due {
  const KvApi::ActorView* actor;
  size_t depth;
  std::string before;  // the lines that go on down from the actors above
  bool last;           // among its siblings
};

void PrintDue(CommandCall call, const Due& due) {
  const KvApi::ActorView& actor = *due.actor;
  if (call.print.format() == Format::kJson) return call.print.Line(ActorJson(actor));
  if (call.print.format() == Format::kTable) {
    const std::string name = absl::StrCat(due.before, due.last ? "└─ " : "├─ ", NameOf(actor), "  ");
    const std::string about = About(actor);
    return call.print.Line(name + (actor.restarts > 0 ? call.print.Warning(about) : about));
  }
  call.print.Line(absl::StrJoin({Harmless(actor.node), absl::StrCat(due.depth), NameOf(actor), About(actor)}, "\t"));
}

void PrintTree(CommandCall call, const ActorsBySupervisor& children, const std::string& node) {
  // The next one to print is the last.
  std::vector<Due> due;
  const auto add_children = [&](uint64_t parent, size_t depth, const std::string& before) {
    const auto found = children.find({node, parent});
    if (found == children.end()) return;
    for (auto actor = found->second.rbegin(); actor != found->second.rend(); ++actor) {
      due.push_back({&*actor, depth, before, actor == found->second.rbegin()});
    }
  };
  add_children(0, 0, "");
  while (!due.empty() && !call.print.interrupted()) {
    const Due next = std::move(due.back());
    due.pop_back();
    PrintDue(call, next);
    add_children(next.actor->id, next.depth + 1, next.before + (next.last ? "   " : "│  "));
  }
}

}  // namespace

static ExitCode RunTree(CommandCall call) {
  KvApi::ActorQuery query;
  if (call.invocation.Has("--node")) query.node = call.invocation.flags.find("--node")->second.text;
  ActorsBySupervisor children;
  std::vector<std::string> nodes;
  const ExitCode code = ForEachActor(call, query, [&](const std::vector<KvApi::ActorView>& actors) {
    for (const KvApi::ActorView& actor : actors) {
      if (nodes.empty() || nodes.back() != actor.node) nodes.push_back(actor.node);
      children[{actor.node, actor.parent_id}].push_back(actor);
    }
  });
  for (const std::string& node : nodes) {
    if (call.print.format() == Format::kTable) call.print.Line(call.print.Heading(Harmless(node)));
    PrintTree(call, children, node);
  }
  return code;
}

Command DefineTree() {
  return {.name = "tree",
          .run = RunTree,
          .flags = {{"--node", "NAME", "show only the actors on this node", Argument::Kind::kNode}, kWatchFlag},
          .summary = "print the supervision tree of each node",
          .details = "Shows the handled and queued messages of each actor, and its last failure if it was restarted.",
          .examples = "tree\ntree --node=n2"};
}

}  // namespace troupe
