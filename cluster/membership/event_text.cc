#include "cluster/membership/event_text.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace troupe {
namespace {

constexpr char kRestartRemedy[] = "start it again on its data directory; if it hangs, kill it first";

std::string Who(const swim::Node& node) {
  return absl::StrCat("node ", node.name, " at ", node.address, ", generation ", node.generation);
}

// The other node of an event, with everything that can tell two nodes of the same name apart.
std::string Other(const swim::Event& event) {
  if (!event.other.has_value()) return "an unknown node";
  const swim::Node& node = *event.other;
  return absl::StrCat(node.name, " (id ", node.id, ", generation ", node.generation, ") at ", node.address);
}

// The only voter of a shard accepts writes by itself, so a rolled-back one may have gone another way than its standby.
std::string ChooseOneSide(const swim::Node& self, const swim::Node& other) {
  return absl::StrCat("if neither has a quorum with other nodes, as in a cluster of two, ", self.name, " and ",
                      other.name,
                      " may each have writes that the other lacks. To go on from either, stop both, run `troupe-node "
                      "recover DATA_DIR` on that node's directory alone, and start it. Keep the other directory, and "
                      "start its node with --join and another, empty --data-dir");
}

std::string RefusalText(const swim::Event& event) {
  switch (event.reason) {
    case swim::Event::Reason::kLaterRun:
      return absl::StrCat("a later run of this node exists: ", Other(event));
    case swim::Event::Reason::kNamesake:
      return absl::StrCat("the name is held by another node: ", Other(event),
                          "\n  if that one was started by mistake, stop it, and start this one again after 10 s; "
                          "otherwise choose another --name. Keep this data directory: the cluster may need it");
    case swim::Event::Reason::kOutdated:
      return absl::StrCat("this data directory is a copy, or was rolled back: node ", Other(event),
                          " has seen a later state of it\n  start the node on its newest directory. If that is lost, "
                          "keep this one, and start the node with --join and another, empty --data-dir\n  ",
                          ChooseOneSide(event.member.node, event.other.value_or(swim::Node())));
    case swim::Event::Reason::kAhead:
      return absl::StrCat(
          "the storage nodes were rolled back, and this node remembers a later state of them: node ", Other(event),
          " is one\n  this node has no replicas: start it with --join and another, empty --data-dir. If "
          "the rollback was a mistake, restart the storage nodes on their newest directories instead");
    case swim::Event::Reason::kRecovered:
      return absl::StrCat("this cluster was recovered without this node, and continues at node ", Other(event),
                          "\n  keep this directory, since it may have writes that the recovered cluster lacks; to add "
                          "the node again, start it with --join and another, empty --data-dir");
    case swim::Event::Reason::kSeedRefuses:
    case swim::Event::Reason::kNone:
      break;
  }
  return event.words;
}

std::string Reasons(const swim::Event& event) {
  return event.words.empty() ? "" : absl::StrCat(" (", event.words, ")");
}

std::string StillTrying(const swim::Event& event) {
  return absl::StrCat("still trying ", absl::StrJoin(event.seeds, ", "), Reasons(event));
}

Problem WaitingToJoin(const swim::Event& event) {
  const std::string waiting =
      absl::StrCat("node ", event.member.node.name, " is running and waiting to join a cluster: ");
  const std::string bootstrap =
      "to create a new cluster, start exactly one node without --join; to join an existing one, ";
  const std::string add_member = bootstrap + "name a running member in --join";
  if (event.seeds.empty()) return {.summary = waiting + "--join names only this node", .remedy = add_member};
  if (event.unjoined_seeds.empty()) {
    return {.summary = waiting + StillTrying(event),
            .remedy = bootstrap + "check that the nodes in --join are running and reachable"};
  }
  return {.summary = absl::StrCat(waiting, absl::StrJoin(event.unjoined_seeds, ", "),
                                  event.unjoined_seeds.size() == 1 ? " answers, but is" : " answer, but are",
                                  " in no cluster either", Reasons(event)),
          .remedy = add_member};
}

std::string HowToJoin(const swim::Node& self, const std::string& seed) {
  return absl::StrCat("troupe-node --name=", self.name, " --listen=", self.address,
                      " --data-dir=EMPTY_DIRECTORY --join=", seed);
}

}  // namespace

std::optional<Problem> ProblemOf(const swim::Event& event, const std::string& cluster_id) {
  using Kind = swim::Event::Kind;
  const swim::Node& node = event.member.node;
  const std::string place = absl::StrCat("node ", node.name, " at ", node.address);
  const std::string how = absl::StrCat("generation ", node.generation, ", reported by ", event.accuser,
                                       event.words.empty() ? "" : ": ", event.words);
  switch (event.kind) {
    case Kind::kSuspected:
      return Problem{.summary = absl::StrCat(place, " does not answer"), .remedy = kRestartRemedy, .details = how};
    case Kind::kDied:
      return Problem{.summary = absl::StrCat(place, " is dead"), .remedy = kRestartRemedy, .details = how};
    case Kind::kConflict:
      return Problem{.summary = absl::StrCat("the name of ", place, " is claimed by ", Other(event)),
                     .remedy =
                         "if both still run, stop the second or give it another --name and a new --data-dir; this "
                         "report then expires"};
    case Kind::kForeign:
      return Problem{
          .summary = absl::StrCat("another cluster answers at ", event.other->address, "; ", place, " is gone"),
          .remedy =
              "if that node was bootstrapped again by mistake, stop it and start it with another, empty --data-dir "
              "and --join; if not: troupe forget " +
              node.name,
          .details = absl::StrCat("its node is called ", event.other->name)};
    case Kind::kTaken:
      return Problem{.summary = "another cluster takes this node for a member of its own",
                     .remedy = absl::StrCat("run in that cluster: troupe forget ", event.words,
                                            "; or, to rejoin that cluster, stop this node and run: ",
                                            HowToJoin(node, event.other->address)),
                     .details = absl::StrCat("says node ", event.other->name, " at ", event.other->address)};
    case Kind::kReplaced:
      return Problem{
          .summary = absl::StrCat("this cluster was recovered, but node ", event.other->name, " at ",
                                  event.other->address, " still runs in the old one"),
          .remedy = "stop all nodes that were not in the recovery: what clients write there is not in this cluster"};
    case Kind::kDiverged:
      if (event.reason == swim::Event::Reason::kOutdated) {
        return Problem{.summary = absl::StrCat("application node ", event.other->name, " at ", event.other->address,
                                               " has seen a later state of the data directory of ", node.name),
                       .remedy = absl::StrCat("if all storage nodes were rolled back on purpose, restart ",
                                              event.other->name, " with another, empty --data-dir; otherwise restart ",
                                              node.name, " on its newest directory")};
      }
      return Problem{
          .summary = absl::StrCat("node ", event.other->name, " at ", event.other->address,
                                  " is ignored: its data directory or this node's is a copy, or was rolled back"),
          .remedy = "stop the copy; to clone a cluster, back it up and restore it into a new one; " +
                    ChooseOneSide(node, *event.other)};
    case Kind::kNoAnswer:
      // A member that starts again serves at once. A new node does not.
      if (cluster_id.empty()) return WaitingToJoin(event);
      if (event.seeds.empty()) {
        return Problem{.summary = "there is nobody to ask but this node itself", .remedy = "start it with --join"};
      }
      return Problem{.summary = "this node is up, but no other member answers yet; " + StillTrying(event),
                     .remedy = "start the others, or repair the network to them"};
    default:
      return std::nullopt;
  }
}

std::string TextOf(const swim::Event& event, const std::string& cluster_id) {
  using Kind = swim::Event::Kind;
  const std::string who = Who(event.member.node);
  switch (event.kind) {
    case Kind::kJoined:
    case Kind::kUpdated:
    case Kind::kRefuted:
      return absl::StrCat(who, " is alive");
    case Kind::kLeft:
      return absl::StrCat(who, " has left");
    case Kind::kForgotten:
      return absl::StrCat(who, " has been gone for so long that it is forgotten");
    case Kind::kAdmitted:
      return absl::StrCat("in cluster ", cluster_id, ", generation ", event.member.node.generation);
    case Kind::kRefused:
      return RefusalText(event);
    default:
      return who;
  }
}

}  // namespace troupe
