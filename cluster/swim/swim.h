// SWIM with Lifeguard: knows the nodes of a cluster, and which of them live. A pure state machine: messages, commands
// and the time go in, messages and events come out. It has no thread, clock, socket or encoding. The front door of this
// folder.
//
// The way of one probe: Tick sends a Ping to the next member of a shuffled round, and the member's Ack ends the probe.
// If no Ack comes in time, some other members are asked to ping the member (PingRequest) and to send its Ack on. If
// that fails too, the member is suspected, and the suspicion is gossiped. A member that does not refute it in time is
// dead.
//
// Sources: Das, Gupta, Motivala, "SWIM" (DSN 2002); Dadgar, Phillips, Currey, "Lifeguard" (arXiv 1707.00788).
//
// Read next: message.h (the messages of members), effects.h (what comes out), config.h (times and limits),
// member_table.h (the rule which of two facts about a member wins), join.cc (the way of a node into the cluster).
#ifndef TROUPE_CLUSTER_SWIM_SWIM_H_
#define TROUPE_CLUSTER_SWIM_SWIM_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "absl/functional/function_ref.h"
#include "actor/base/random.h"
#include "actor/base/time.h"
#include "cluster/swim/config.h"
#include "cluster/swim/effects.h"
#include "cluster/swim/gossip_queue.h"
#include "cluster/swim/member_table.h"
#include "cluster/swim/message.h"
#include "cluster/swim/probe_round.h"
#include "cluster/swim/under_way.h"

namespace troupe::swim {

class Swim {
 public:
  // `cluster_id` is empty while the node is in no cluster. Then it answers joiners with a refusal and all others with
  // nothing, until a seed admits it. A generation above kMaxCount is taken for kMaxCount.
  Swim(const Config& config, std::string cluster_id, Node self, Random random);

  // Asks the seeds (addresses) until one admits this node; its own address is left out. A member that was in the
  // cluster before asks too, so that it is found at once after a restart.
  void Join(Instant now, std::vector<std::string> seeds, Effects& effects);
  // Says goodbye; from then on the other members hold this node for left.
  void Leave(Instant now, Effects& effects);
  // Tells all that a dead member does not come back, as if it had left. Returns false if it is not dead. If it lives
  // after all, it hears that and refutes it.
  bool LetGo(Instant now, const std::string& name, Effects& effects);
  // Moves on to the next generation, because an earlier process has used this one.
  void SkipGeneration(Instant now, Effects& effects);
  // From now on, joiners that support only an older cluster version are refused for good. Never lowers the version.
  void RequireVersion(uint32_t version);
  uint32_t supported_version() const { return config_.version; }
  void Receive(Instant now, const Message& message, Effects& effects);
  // Must be called at NextDeadline. A call at any other time does no harm.
  void Tick(Instant now, Effects& effects);
  Instant NextDeadline() const;

  const std::string& cluster_id() const;
  const Node& self() const;
  // Calls `visit` with all known members, this node included, ascending by name. They are lent for the call, and
  // `visit` must not call back here.
  void VisitMembers(absl::FunctionRef<void(const Member&)> visit) const;
  // Copies of the same members, for tests.
  std::vector<Member> Members() const;
  std::optional<Member> Find(const std::string& name) const;
  int health() const;  // Lifeguard's local health multiplier: 0 is well
  const Counters& counters() const;

 private:
  // One call from outside: its time, and the effects that it gathers.
  struct Step {
    Instant now;
    Effects& effects;
  };

  // swim.cc: the ways in and out.
  bool FromThisCluster(const Message& message) const;
  void OnMember(Step step, const Message& message);
  void OnSync(Step step, const Message& message, const Sync& sync);
  void OnForeignSync(Step step, const Message& message, const Sync& sync);
  void Stalled(Step step);
  void GossipTick(Step step);
  void SyncTick(Step step);
  void ContactDead(Step step);
  void ForgetGone(Step step);
  void Forget(Step step, const std::string& name);
  // Starts the clocks that have something to do, and stops the others.
  void Arm(Step step);
  // `first` goes before all other gossip of the message.
  void Send(Step step, const std::string& address, decltype(Message::body) body, std::vector<Update> first = {});
  void AddGossip(Message& message);
  // For the node at `address`, which has said `theirs`. A member that left some time ago is included only if it is
  // that node, or if that node has missed its departure. So departures add nothing to an idle cluster's traffic.
  std::vector<Update> TableFor(Step step, const std::string& address, const std::vector<Update>& theirs = {}) const;
  bool LeftLongAgo(Step step, const Member& member) const;
  std::vector<const Member*> PickMembers(size_t count, absl::FunctionRef<bool(const Member&)> wanted);
  void Tell(Step step, Event::Kind kind, const Member& member, std::string accuser = "");
  // Ends this node's part in the cluster, for good.
  void Refuse(Step step, Event::Reason reason, std::optional<Node> other, std::string words = {});

  // learn.cc: what is heard of members.
  void Learn(Step step, const Update& heard);
  void LearnTable(Step step, const std::vector<Update>& table);
  void LearnOfSelf(Step step, const Update& heard);
  void LearnOfNamesake(Step step, const Update& heard);
  void Refute(uint64_t incarnation);
  void RaiseGeneration(Step step, uint64_t generation);
  void Take(Step step, const Update& heard, bool is_news);
  void TellOfChange(Step step, const std::optional<Member>& before, const Member& after, const std::string& accuser);
  // Two nodes under one name repeat it with each message, so the operator hears of each rival only now and then.
  void TellConflict(Step step, const Member& held, const Node& rival);
  void ExpireSuspicions(Step step);
  Update SelfFact() const;
  void AddHealth(int delta);
  size_t ActiveWithSelf() const { return table_.active() + 1; }

  // probe.cc: probes, and pings for other members.
  void StartProbe(Step step);
  void AskHelpers(Step step);
  void FailProbe(Step step);
  void ProbeTick(Step step);
  void RelayTick(Step step);
  void OnPing(Step step, const Message& message, const Ping& ping);
  void OnPingRequest(Step step, const Message& message, const PingRequest& request);
  void OnAck(Step step, const Message& message, const Ack& ack);
  void OnNack(const Message& message, const Nack& nack);

  // join.cc: both sides of a join.
  static bool Supersedes(const std::string& cluster_id, const std::string& other);
  void StartJoin(Step step);
  void AskSeeds(Step step);
  void Complain(Step step);
  void OnJoinAnswer(Step step, const Message& message, const JoinAnswer& answer);
  void OnRefusal(Step step, const Message& message, const JoinAnswer& answer);
  void FinishJoin(Step step);
  void OnJoinRequest(Step step, const Message& message);
  void JudgeJoin(Step step, const Node& joiner, uint64_t incarnation);
  void JudgeName(Step step, const Node& joiner, uint64_t incarnation);
  bool MayBeNew(Step step);
  const Node* ActiveAt(const std::string& address, const std::string& but_name) const;
  void HoldJoin(Step step, const Node& joiner, uint64_t incarnation, const Node& holder);
  void PingHolder(Step step, const HeldJoin& held);
  void HolderAnswered(Step step, const Node& joiner, const Node& holder);
  void HeldJoinTick(Step step);
  // Admits a joiner in the place of a run that is over.
  void AdmitAfter(Step step, const Node& joiner, uint64_t incarnation, const Node& former);
  void Admit(Step step, const Node& joiner, uint64_t incarnation, uint64_t generation);
  void RefuseJoin(Step step, const Node& joiner, std::string why, bool final);

  // Fixed at construction.
  Config config_;

  // This node.
  std::string cluster_id_;
  Node self_;
  uint64_t incarnation_ = 0;
  bool leaving_ = false;
  bool refused_ = false;
  bool admitted_ = false;  // whether the admission was told as an event
  uint32_t required_version_ = 0;
  int health_ = 0;
  // Until this time, confirmations do not shorten a suspicion, because nodes that start together are slow while they
  // connect to each other. Each new member moves it a period later.
  Instant settled_at_;
  Random random_;
  Counters counters_;

  // The others.
  MemberTable table_;
  ProbeRound round_;  // the active ones
  GossipQueue queue_;

  // Under way.
  uint64_t next_seq_;  // begins at a random number, so that an ack for an earlier run matches nothing
  std::optional<Probe> probe_;
  std::map<uint64_t, Relay> relays_;  // by the seq of the ping
  std::vector<HeldJoin> held_joins_;
  std::vector<std::string> seeds_;
  std::optional<Joining> joining_;
  Instant join_answers_until_ = Instant::FromNanos(INT64_MIN);
  // The number of joins that added a member in the second that ends at new_members_until_.
  int new_members_ = 0;
  Instant new_members_until_ = Instant::FromNanos(INT64_MIN);
  // The rivals for a name of which the operator was told (name, id, address), and the time until which each is not told
  // again.
  std::map<std::tuple<std::string, std::string, std::string>, Instant> conflicts_;

  // The times at which the clocks are due; Never while a clock is stopped.
  Instant next_probe_ = Instant::Never();
  Instant next_gossip_ = Instant::Never();
  Instant next_sync_ = Instant::Never();
  Instant next_contact_ = Instant::Never();
};

}  // namespace troupe::swim

#endif  // TROUPE_CLUSTER_SWIM_SWIM_H_
