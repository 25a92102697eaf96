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
// Of two storage nodes, each is the only witness of the other, and a standby must never follow two histories. So such
// a node accepts Raft messages from a restarted peer only once it has saved that process's mark. Any snapshot from
// before that start is then found out, however briefly the process ran. A full disk on either side cannot provide the
// mark, so the wait has a limit.
//
// An application node, which has no replicas, has no vote to forget, so its peers do not record its progress. They keep
// what they saw while it had replicas. It is a witness, but its word ends no storage node: one that it finds outdated
// stays out of Raft while the witness runs, unless it has met another storage node there already. The witness itself
// ends if the whole cluster was rolled back, since its cluster map may be one that the others never wrote.
//
// A peer without stamps cannot be checked, so it takes no part in Raft. SWIM hears it, and can tell it why.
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
  // This application node was restored, and has the generation of an earlier process. It must take the next one.
  bool generation_reused = false;
};

class Lineage {
 public:
  using Effects = LineageEffects;
  using Stamp = internal::v1::LineageStamp;

  // Tick is called once a second, so saves are usually 3 s apart.
  static constexpr Duration kSaveInterval = absl::Milliseconds(2500);

  // `swim` must outlive this object. `saved` is ignored if it is another node's or another cluster's.
  Lineage(
      const swim::Swim& swim, std::vector<std::string> seeds, uint64_t token, const std::string& saved, Instant now,
      Duration probe_period = swim::Config().probe_period, std::function<bool()> is_storage_node = [] { return true; });

  // The stamp for a SWIM message to this address.
  Stamp StampFor(const std::string& address) const;
  // Checks the sender. Its message is held until both sides have passed, and is then returned in `accepted`.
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

  static constexpr Instant kLongAgo = Instant::FromNanos(INT64_MIN);

  // How far this node has got in saving the mark of a peer's process. A save that fails counts as done.
  enum class MarkSave : uint8_t { kNotBegun, kRunning, kDone };

  // The check between this process and one process of a peer. It starts over when another process has the address.
  struct Session {
    swim::Node node;
    Mark process;                      // the peer's process, with the highest progress that it has announced
    bool no_replicas = false;          // whether its last stamp said that it is an application node
    uint64_t previous_generation = 0;  // that of the same node's previous process at this address; 0 if none was met
    // Whether this directory has passed through the mark that the peer has seen of it, and the token of that mark.
    // There is no verdict until a stamp names this process as its recipient.
    std::optional<bool> self_passed;
    uint64_t self_checked = 0;
    // The peer's verdict on its own directory, and the token of the mark that the verdict is about.
    bool peer_passed = false;
    uint64_t peer_checked = 0;
    // The peer's latest messages that wait for the check, with the times of their arrival.
    std::vector<std::pair<Instant, swim::Message>> held;
    Instant next_report = kLongAgo;  // no further kDiverged event about this peer is reported before this time
    MarkSave mark_save = MarkSave::kNotBegun;
    // Set while the peer is accepted, but its Raft messages wait for that save: when they stop waiting.
    std::optional<Instant> wait_ends;
    bool admitted = false;  // whether that wait is over, or was not needed
  };

  // Whether the message is from another process of this cluster. Only such a sender has a lineage to compare.
  bool IsFromPeer(const swim::Message& message, const Stamp& stamp) const;
  Session& SessionOf(const swim::Node& node, uint64_t token);
  // Takes in the stamp. Returns whether the peer lacks something that a reply would tell it.
  bool Update(Session& session, const Stamp& stamp) const;
  // Gives SWIM the held messages that it may see. `accepts` is the result of Accepts.
  void ReleaseHeldMessages(Instant now, Session& session, bool accepts, Effects& effects) const;
  bool ShowsReusedGeneration(const Stamp& stamp) const;
  // The latest mark that this node has seen of the peer's directory, or null.
  const Mark* SeenOf(const swim::Node& node) const;
  // Whether this directory has been in the state that a peer has seen.
  bool HasPassed(const Mark& seen) const;
  // None until the peer has answered.
  std::optional<bool> PeerHasPassed(const Session& session) const;
  // Whether this node, or a live member at another address, has the peer's directory. SWIM decides that when it joins.
  bool HasRival(const Session& session) const;
  bool BothPassed(const Session& session) const;
  bool Accepts(const Session& session) const { return BothPassed(session) && !HasRival(session); }
  bool IsSeedOrMember(const swim::Node& node) const;
  // Whether all storage nodes that this node remembers are outdated, or most of them are and run regardless.
  bool ClusterWasRolledBack() const;
  // Reports a check that either side has failed. It may end this node, or keep it out of Raft.
  void ReportDivergence(Instant now, Session& session, Effects& effects);
  void RecordObjection(Instant now, const Session& witness);
  // Records how far an accepted peer has got. Returns whether the peer's process is new.
  bool Remember(const Session& session);
  bool HasHeardFromAll(const std::set<std::string>& accepted) const;
  bool HasMarkOf(const Session& session) const;
  // Those of the accepted addresses whose Raft messages need not wait for a save.
  std::set<std::string> Admit(Instant now, const std::set<std::string>& accepted);
  internal::v1::LineageFile FileWith(uint64_t progress) const;
  void Save(uint64_t progress, Effects& effects);
  // Ends the grace period if it may. From then on, it updates the Raft peers and saves this process's progress.
  void Refresh(Instant now, Effects& effects);
  void SaveProgressIfDue(Instant now, Effects& effects);
  void Send(const std::string& address, decltype(swim::Message::body) body, bool reply, Effects& effects) const;

  const swim::Swim& swim_;
  const std::vector<std::string> seeds_;
  const Duration period_;  // the unit of waiting for peers: the probe period, or its default if that is longer
  const Instant started_;
  const std::function<bool()> is_storage_node_;
  // The directory's earlier processes, and what it has seen of its peers. FileWith adds this process.
  internal::v1::LineageFile file_;
  // This process. Its progress rises only after a save, or a crash would make the directory look rolled back.
  Mark self_;
  bool settled_ = false;            // whether the grace period is over; an objection clears it again
  bool refused_ = false;            // whether this process must end; it may take a while, and accepts nothing meanwhile
  bool met_storage_node_ = false;   // whether one has ever been a Raft peer, so that this node may be part of a quorum
  std::optional<uint64_t> saving_;  // the progress that is being written, from Save to OnSaved
  Instant next_save_ = kLongAgo;    // a peer's new process makes it due at once
  std::map<std::string, Session> sessions_;  // by address
  std::set<std::string> raft_peers_;         // the addresses that Refresh has last announced
  std::set<std::string> objectors_;          // the addresses of the application nodes that keep this node out of Raft
  Instant objection_ends_ = kLongAgo;        // when Tick clears `objectors_`, unless an objection is renewed
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_MEMBERSHIP_LINEAGE_H_
