// Keeps a copied or rolled-back data directory apart from the nodes that have seen another state of it. Such a
// directory has forgotten votes and writes that it acknowledged, so it must take no part in Raft. Pure.
//
// Each process has a random token, and a counter that it saves every few seconds. A directory stores the tokens and
// counters of its last processes, and the latest that it has seen of each peer. Every SWIM message carries a stamp:
// "this is my process; this is what I have seen of you; I have, or have not, passed through what you have seen of me".
// Two processes accept each other's messages only when both have passed. That takes two round trips after a start.
//
//   Only this node has not passed:  its directory is outdated, and it ends. But the word of a stranger ends no node:
//                                   the peer must be a seed or a member.
//   Only the peer has not passed:   it is ignored, and ends itself.
//   Neither has passed:             they belong to two copies of one cluster, and ignore each other.
//
// A restart accepts no Raft message until a grace period is over, or every peer that it remembers, and at least two,
// have answered. Otherwise it could form a quorum with a peer that knows no better, just before the one that does is
// heard. Until then it announces nothing, so a start that is refused leaves no trace at its peers.
//
// An application node, which has no replicas, has no vote to forget, so its peers do not record its progress. They keep
// what they saw while it had replicas. It is a witness, but its word ends no storage node: one that it finds outdated
// stays out of Raft while the witness runs, unless it has met another storage node there already. The witness itself
// ends if the whole cluster was rolled back, since its cluster map may be one that the others never wrote.
//
// A peer without stamps, of release 0.3 or older, is accepted unchecked.
#ifndef TROUPE_CLUSTER_MEMBERSHIP_LINEAGE_H_
#define TROUPE_CLUSTER_MEMBERSHIP_LINEAGE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actor/base/time.h"
#include "cluster/swim/swim.h"
#include "troupe/internal/v1/membership.pb.h"

namespace troupe {

struct LineageEffects {
  std::vector<swim::Message> accepted;  // for SWIM
  std::vector<std::pair<swim::Outgoing, internal::v1::LineageStamp>> send;
  std::vector<swim::Event> events;
  std::optional<std::set<std::string>> raft_peers;  // the addresses whose Raft messages count, if they have changed
  std::optional<std::string> save;                  // OnSaved must follow
  bool generation_reused = false;                   // by a restored application node, which must take the next one
};

class Lineage {
 public:
  using Effects = LineageEffects;
  using Stamp = internal::v1::LineageStamp;

  // Tick is called once a second, so this lasts 3 s.
  static constexpr Duration kSaveInterval = absl::Milliseconds(2500);

  // `swim` must outlive this object. `saved` is ignored if it is another node's or another cluster's.
  Lineage(
      const swim::Swim& swim, std::vector<std::string> seeds, uint64_t token, const std::string& saved, Instant now,
      Duration probe_period = swim::Config().probe_period, std::function<bool()> is_storage_node = [] { return true; });

  Stamp StampFor(const std::string& address) const;
  Effects Receive(Instant now, swim::Message message, const std::optional<Stamp>& stamp);
  // To be called once a second, and when the members have changed.
  Effects Tick(Instant now);
  void OnSaved(bool ok);
  // For a node that has left the cluster.
  void Forget(const std::string& name);
  // For a node that SWIM has forgotten.
  void EndSessions(const std::string& name);

 private:
  using Mark = internal::v1::LineageMark;

  // One peer process. The verdicts name the token of the mark that they are about.
  struct Session {
    swim::Node node;
    Mark process;  // the token is 0 if the peer sends no stamps
    bool no_replicas = false;
    uint64_t previous_generation = 0;
    std::optional<bool> self_passed;
    uint64_t self_checked = 0;
    bool peer_passed = false;
    uint64_t peer_checked = 0;
    std::vector<std::pair<Instant, swim::Message>> held;
    Instant next_report = Instant::FromNanos(INT64_MIN);
  };

  Session& SessionOf(const swim::Node& node, uint64_t token);
  // Returns whether the peer lacks something that a reply would tell it.
  bool Update(Session& session, const Stamp& stamp) const;
  const Mark* SeenOf(const swim::Node& node) const;
  bool HasPassed(const Mark& seen) const;
  // None until the peer has answered.
  std::optional<bool> PeerHasPassed(const Session& session) const;
  // Whether this node, or a live member at another address, has the peer's directory. SWIM decides that when it joins.
  bool HasRival(const Session& session) const;
  bool BothPassed(const Session& session) const;
  bool Accepts(const Session& session) const {
    return session.process.token() == 0 || (BothPassed(session) && !HasRival(session));
  }
  bool IsSeedOrMember(const swim::Node& node) const;
  // Whether all storage nodes that this node remembers are outdated, or most of them are and run regardless.
  bool ClusterWasRolledBack() const;
  void Report(Instant now, Session& session, Effects& effects);
  // Returns whether the peer's process is new.
  bool Remember(const Session& session);
  bool HasHeardFromAll(const std::set<std::string>& accepted) const;
  internal::v1::LineageFile FileWith(uint64_t progress) const;
  void Save(uint64_t progress, Effects& effects);
  void Refresh(Instant now, Effects& effects);
  void Send(const std::string& address, decltype(swim::Message::body) body, bool reply, Effects& effects) const;

  const swim::Swim& swim_;
  const std::vector<std::string> seeds_;
  const Duration period_;  // the unit of waiting for peers: the probe period, or its default if that is longer
  const Instant started_;
  const std::function<bool()> is_storage_node_;
  internal::v1::LineageFile file_;  // without this process
  Mark self_;                       // its progress is what is on the disk
  bool settled_ = false;            // the grace period is over
  bool refused_ = false;            // the process may take a while to end
  bool met_storage_node_ = false;   // one has been a Raft peer, so this node may be part of a quorum
  std::optional<uint64_t> saving_;  // the progress that is being written
  Instant next_save_ = Instant::FromNanos(INT64_MIN);
  std::map<std::string, Session> sessions_;  // by address
  std::set<std::string> raft_peers_;
  std::set<std::string> objectors_;  // the addresses of the application nodes that keep this node out of Raft
  Instant objection_ends_ = Instant::FromNanos(INT64_MIN);
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_MEMBERSHIP_LINEAGE_H_
