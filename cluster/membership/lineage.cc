#include "cluster/membership/lineage.h"

#include <glog/logging.h>

#include <algorithm>
#include <variant>

#include "cluster/swim/well_formed.h"

namespace troupe {
namespace {

constexpr int kMaxRuns = 32;  // the processes that a directory stores of its own past
constexpr size_t kMaxRememberedPeers = 256;
constexpr size_t kMaxSessions = 16384;
constexpr size_t kMaxHeldMessages = 4;  // per session
// These four are multiples of Lineage::period_.
constexpr int kGracePeriods = 3;       // how long a restart waits for peers that may know it to be outdated
constexpr int kMaxHoldPeriods = 2;     // a message that was held for longer is dropped
constexpr int kObjectionPeriods = 10;  // how long an objection lasts unless it is renewed
constexpr int kMarkWaitPeriods = 10;   // how long Raft waits for a peer's mark; well above the peer's grace period
constexpr Duration kReportInterval = absl::Seconds(10);

bool IsAboutJoining(const swim::Message& message) {
  return std::holds_alternative<swim::JoinRequest>(message.body) ||
         std::holds_alternative<swim::JoinAnswer>(message.body);
}

}  // namespace

Lineage::Lineage(const swim::Swim& swim, std::vector<std::string> seeds, uint64_t token, const std::string& saved,
                 Instant now, Duration probe_period, std::function<bool()> is_storage_node)
    : swim_(swim),
      seeds_(std::move(seeds)),
      period_(std::max(probe_period, swim::Config().probe_period)),
      started_(now),
      is_storage_node_(std::move(is_storage_node)) {
  const bool own =
      file_.ParseFromString(saved) && file_.cluster_id() == swim.cluster_id() && file_.node_id() == swim.self().id;
  if (!own) file_.Clear();
  // In a stamp, the token 0 stands for none.
  self_.set_token(std::max<uint64_t>(token, 1));
}

Lineage::Stamp Lineage::StampFor(const std::string& address) const {
  Stamp stamp;
  *stamp.mutable_sender() = self_;
  stamp.set_no_replicas(!is_storage_node_());
  stamp.set_supported_version(swim_.supported_version());
  const auto found = sessions_.find(address);
  if (found == sessions_.end()) return stamp;
  const Session& session = found->second;
  stamp.set_recipient(session.process.token());
  if (const Mark* seen = SeenOf(session.node)) *stamp.mutable_seen() = *seen;
  stamp.set_previous_generation(session.previous_generation);
  stamp.set_checked(session.self_checked);
  stamp.set_passed(session.self_passed.value_or(false));
  stamp.set_accepts(BothPassed(session));
  return stamp;
}

Lineage::Effects Lineage::Receive(Instant now, swim::Message message, const std::optional<Stamp>& stamp) {
  Effects effects;
  if (refused_) return effects;
  if (!stamp.has_value() || !IsFromPeer(message, *stamp)) {
    // SWIM decides about these by itself. Without them, a node that has no cluster ID yet could never join.
    effects.accepted.push_back(std::move(message));
    return effects;
  }
  Session& session = SessionOf(message.from, stamp->sender().token());
  const bool needs_reply = Update(session, *stamp);
  if (needs_reply) Send(session.node.address, swim::Gossip{}, /*reply=*/true, effects);
  // A reply only carries its stamp, and has nothing for SWIM.
  if (!stamp->reply()) session.held.emplace_back(now, std::move(message));
  if (session.held.size() > kMaxHeldMessages) session.held.erase(session.held.begin());

  const bool accepts = Accepts(session);
  ReleaseHeldMessages(now, session, accepts, effects);
  effects.generation_reused = accepts && ShowsReusedGeneration(*stamp);
  ReportDivergence(now, session, effects);
  const bool is_new_process = accepts && Remember(session);
  const bool changes_raft_peers =
      accepts != raft_peers_.contains(session.node.address) || (accepts && !session.admitted);
  // Refresh visits every session, so a message that changes nothing leaves it to the next tick.
  if (is_new_process || !settled_ || changes_raft_peers) Refresh(now, effects);
  return effects;
}

bool Lineage::IsFromPeer(const swim::Message& message, const Stamp& stamp) const {
  const bool from_self = stamp.sender().token() == self_.token();
  const bool same_cluster = !swim_.cluster_id().empty() && message.cluster_id == swim_.cluster_id();
  return !from_self && same_cluster && swim::IsWellFormed(message.from);
}

void Lineage::ReleaseHeldMessages(Instant now, Session& session, bool accepts, Effects& effects) const {
  // A peer with a rival is not accepted. But SWIM decides between rivals when one joins, so it must see those messages.
  const bool may_join = BothPassed(session) || session.node.id == swim_.self().id;
  if (!accepts && !may_join) return;
  for (auto& [since, held] : std::exchange(session.held, {})) {
    const bool is_recent = now - since <= kMaxHoldPeriods * period_;
    if (is_recent && (accepts || IsAboutJoining(held))) effects.accepted.push_back(std::move(held));
  }
}

// The peer has met another process of this node with the same generation, so the directory was restored. Peers do not
// record an application node's progress, so such a node is not refused for that, and takes a new generation instead.
bool Lineage::ShowsReusedGeneration(const Stamp& stamp) const {
  return stamp.recipient() == self_.token() && stamp.previous_generation() == swim_.self().generation &&
         !is_storage_node_();
}

Lineage::Session& Lineage::SessionOf(const swim::Node& node, uint64_t token) {
  if (sessions_.size() >= kMaxSessions) {
    // Any sender gets a session, so their number needs a bound. Raft peers keep theirs, or Refresh would drop them.
    std::erase_if(sessions_, [this](const auto& entry) { return !raft_peers_.contains(entry.first); });
  }
  Session& session = sessions_[node.address];
  const bool is_new = session.process.token() != token || session.node.id != node.id;
  if (is_new) {
    // Another process has this address now, and must not inherit the verdicts on the one before.
    const uint64_t previous = session.node.id == node.id ? session.node.generation : 0;
    session = {};
    session.previous_generation = previous;
  }
  session.node = node;
  session.process.set_token(token);
  session.process.set_generation(node.generation);
  // An earlier process of this node has saved the mark.
  if (is_new && HasMarkOf(session)) session.mark_save = MarkSave::kDone;
  return session;
}

bool Lineage::Update(Session& session, const Stamp& stamp) const {
  session.process.set_progress(std::max(session.process.progress(), stamp.sender().progress()));
  session.no_replicas = stamp.no_replicas();
  // The peer does not know this process yet, so the rest of its stamp is meant for another. A reply tells it the token.
  if (stamp.recipient() != self_.token()) return true;
  const bool is_news = !session.self_passed.has_value() || session.self_checked != stamp.seen().token();
  session.self_passed = !stamp.has_seen() || HasPassed(stamp.seen());
  session.self_checked = stamp.seen().token();
  // A stamp from before the peer has checked a mark carries no verdict. If it arrives late, it must not erase the
  // verdict of a newer stamp, or the peer would count as unchecked again.
  if (stamp.checked() != 0) {
    session.peer_passed = stamp.passed();
    session.peer_checked = stamp.checked();
  }
  if (is_news) return true;
  // Without news, a reply gets no reply, or two nodes that reject each other would never stop.
  if (stamp.reply()) return false;
  // An earlier reply may have been lost, so replies go on until both sides accept each other.
  const bool both_accept = stamp.accepts() && BothPassed(session);
  return !both_accept;
}

const Lineage::Mark* Lineage::SeenOf(const swim::Node& node) const {
  const auto peer = file_.peers().find(node.id);
  return peer == file_.peers().end() ? nullptr : &peer->second.seen();
}

bool Lineage::HasPassed(const Mark& seen) const {
  if (seen.token() == self_.token()) return true;
  const auto run = std::ranges::find(file_.runs(), seen.token(), &Mark::token);
  if (run != file_.runs().end()) return run->progress() >= seen.progress();
  // The directory does not know that process. If it ran before the oldest one that is stored, it cannot be checked, and
  // passes. Any later one ran on another copy of the directory.
  return seen.generation() < (file_.runs().empty() ? swim_.self().generation : file_.runs(0).generation());
}

std::optional<bool> Lineage::PeerHasPassed(const Session& session) const {
  const Mark* const seen = SeenOf(session.node);
  // There is nothing to check if this node has seen nothing of the directory, or last saw this very process.
  if (seen == nullptr || seen->token() == session.process.token()) return true;
  // A verdict on another mark says nothing about this one.
  if (session.peer_checked != seen->token()) return std::nullopt;
  return session.peer_passed;
}

bool Lineage::BothPassed(const Session& session) const {
  return session.self_passed == true && PeerHasPassed(session) == true;
}

bool Lineage::HasRival(const Session& session) const {
  if (session.node.id == swim_.self().id) return true;
  const std::optional<swim::Member> member = swim_.Find(session.node.name);
  return member.has_value() && swim::IsActive(member->state) && member->node.id == session.node.id &&
         member->node.address != session.node.address;
}

bool Lineage::IsSeedOrMember(const swim::Node& node) const {
  const std::optional<swim::Member> member = swim_.Find(node.name);
  return (member.has_value() && swim::IsActive(member->state) && member->node.address == node.address) ||
         std::ranges::count(seeds_, node.address) > 0;
}

bool Lineage::ClusterWasRolledBack() const {
  std::set<std::string> remembered, outdated, running;
  for (const auto& peer : file_.peers()) remembered.insert(peer.second.name());
  for (const auto& [address, session] : sessions_) {
    if (PeerHasPassed(session) != false || HasRival(session) || !IsSeedOrMember(session.node)) continue;
    outdated.insert(session.node.name);
    // A process announces progress only once it has got through its grace period.
    if (session.process.progress() > 0) running.insert(session.node.name);
  }
  return outdated == remembered || running.size() > remembered.size() / 2;
}

void Lineage::ReportDivergence(Instant now, Session& session, Effects& effects) {
  const std::optional<bool> peer_passed = PeerHasPassed(session);
  // If neither side has passed, they belong to two copies of the cluster, and neither is the outdated one.
  const bool self_outdated = session.self_passed == false && peer_passed == true && !HasRival(session);
  const bool peer_failed = peer_passed == false;
  if (!self_outdated && !peer_failed) return;
  swim::Event event{
      .kind = swim::Event::Kind::kDiverged, .member = *swim_.Find(swim_.self().name), .other = session.node};
  // The word of a stranger ends no node.
  const bool accused = self_outdated && IsSeedOrMember(session.node);
  // This application node may have a cluster map that the rolled-back storage nodes never wrote.
  const bool ahead = peer_failed && !is_storage_node_() && ClusterWasRolledBack();
  if (accused) event.reason = swim::Event::Reason::kOutdated;
  if (ahead) event.reason = swim::Event::Reason::kAhead;
  // An application node must never stop a serving quorum. So it only keeps out a node that cannot be part of one yet.
  if (accused && session.no_replicas && !met_storage_node_) RecordObjection(now, session);
  const bool must_end = ahead || (accused && !session.no_replicas);
  if (!must_end && now < session.next_report) return;
  if (must_end) {
    event.kind = swim::Event::Kind::kRefused;
    refused_ = true;
    effects.raft_peers = std::set<std::string>();
  }
  // A directory without any stored process passes every mark from before its current generation (HasPassed). Each
  // restart raises that generation, so the directory would pass in the end unless it stores this one.
  if (accused && file_.runs().empty() && self_.progress() == 0 && !saving_.has_value()) Save(/*progress=*/0, effects);
  session.next_report = now + kReportInterval;
  effects.events.push_back(std::move(event));
}

void Lineage::RecordObjection(Instant now, const Session& witness) {
  // A witness that ends at each start makes no progress, and must not renew its objection. Otherwise a supervisor that
  // restarts it would keep a rolled-back cluster from ever forming a quorum.
  if (objectors_.empty() || witness.process.progress() > 0) objection_ends_ = now + kObjectionPeriods * period_;
  objectors_.insert(witness.node.address);
  settled_ = false;
}

bool Lineage::Remember(const Session& session) {
  // During the grace period, peers that were only just met must not count for HasHeardFromAll.
  if (!settled_) return false;
  // An application node has no vote to forget. A process without progress may still be refused, and must not replace
  // the mark that shows its directory to be outdated.
  if (session.no_replicas || session.process.progress() == 0) return false;
  auto& peers = *file_.mutable_peers();
  if (peers.size() >= kMaxRememberedPeers && !peers.contains(session.node.id)) {
    // The directory that has run for the shortest time is the least likely to return.
    const auto rank = [](const auto& peer) { return std::pair(peer.second.seen().progress(), peer.first); };
    peers.erase(
        std::min_element(peers.begin(), peers.end(), [&](const auto& a, const auto& b) { return rank(a) < rank(b); }));
  }
  internal::v1::LineageFile::Peer& peer = peers[session.node.id];
  const bool is_new = peer.seen().token() != session.process.token();
  peer.set_name(session.node.name);
  *peer.mutable_seen() = session.process;
  if (is_new) next_save_ = kLongAgo;
  return is_new;
}

void Lineage::Forget(const std::string& name) {
  auto& peers = *file_.mutable_peers();
  for (auto peer = peers.begin(); peer != peers.end();) {
    if (peer->second.name() == name) {
      peer = peers.erase(peer);
    } else {
      ++peer;
    }
  }
}

void Lineage::EndSessions(const std::string& name) {
  std::erase_if(sessions_, [&](const auto& entry) { return entry.second.node.name == name; });
}

Lineage::Effects Lineage::Tick(Instant now) {
  Effects effects;
  if (swim_.cluster_id().empty()) return effects;
  swim_.VisitMembers([&](const swim::Member& member) {
    if (!swim::IsActive(member.state) || member.node.name == swim_.self().name) return;
    const auto session = sessions_.find(member.node.address);
    if (session != sessions_.end() && Accepts(session->second) && !session->second.wait_ends.has_value()) return;
    // A ping starts the check with this member, or fetches the mark that its Raft messages wait for.
    Send(member.node.address, swim::Ping{.target = member.node.name}, /*reply=*/false, effects);
  });
  if (now > objection_ends_) objectors_.clear();
  // A witness that still runs replies, which renews its objection.
  for (const std::string& address : objectors_) Send(address, swim::Gossip{}, /*reply=*/false, effects);
  Refresh(now, effects);
  return effects;
}

bool Lineage::HasHeardFromAll(const std::set<std::string>& accepted) const {
  // A directory has nothing to forget before its first start.
  if (swim_.self().generation == 1) return true;
  // A directory that remembers fewer than two peers may be a snapshot from before the other members joined, so it waits
  // for the whole grace period. Of two peers, one has been in every quorum of three.
  if (file_.peers().size() < 2) return false;
  std::set<std::string> names;
  for (const std::string& address : accepted) names.insert(sessions_.at(address).node.name);
  return std::all_of(file_.peers().begin(), file_.peers().end(),
                     [&](const auto& peer) { return names.contains(peer.second.name()); });
}

bool Lineage::HasMarkOf(const Session& session) const {
  const Mark* const seen = SeenOf(session.node);
  return seen != nullptr && seen->token() == session.process.token();
}

std::set<std::string> Lineage::Admit(Instant now, const std::set<std::string>& accepted) {
  const auto is_live_storage_node = [this](const std::string& address) {
    const Session& session = sessions_.at(address);
    if (session.no_replicas) return false;
    const std::optional<swim::Member> member = swim_.Find(session.node.name);
    return member.has_value() && swim::IsActive(member->state);
  };
  const bool is_only_witness = is_storage_node_() && std::ranges::count_if(accepted, is_live_storage_node) < 2;
  std::set<std::string> admitted;
  for (const std::string& address : accepted) {
    Session& session = sessions_.at(address);
    // No snapshot of a directory is older than its first start.
    const bool needs_mark = is_only_witness && !session.no_replicas && session.node.generation > 1;
    if (!session.admitted && needs_mark && session.mark_save != MarkSave::kDone) {
      if (!session.wait_ends.has_value()) session.wait_ends = now + kMarkWaitPeriods * period_;
      if (now < *session.wait_ends) continue;
    }
    session.wait_ends.reset();
    session.admitted = true;
    admitted.insert(address);
  }
  return admitted;
}

internal::v1::LineageFile Lineage::FileWith(uint64_t progress) const {
  internal::v1::LineageFile file = file_;
  file.set_cluster_id(swim_.cluster_id());
  file.set_node_id(swim_.self().id);
  if (file.runs_size() >= kMaxRuns) file.mutable_runs()->DeleteSubrange(0, 1);
  Mark& self = *file.add_runs();
  self = self_;
  self.set_generation(swim_.self().generation);
  self.set_progress(progress);
  return file;
}

void Lineage::Refresh(Instant now, Effects& effects) {
  if (refused_ || !objectors_.empty()) return;
  std::set<std::string> accepted;
  for (const auto& [address, session] : sessions_) {
    if (Accepts(session)) accepted.insert(address);
  }
  settled_ = settled_ || now - started_ >= kGracePeriods * period_ || HasHeardFromAll(accepted);
  if (!settled_) return;
  for (const std::string& address : accepted) met_storage_node_ |= !sessions_.at(address).no_replicas;
  if (std::set<std::string> admitted = Admit(now, accepted); admitted != raft_peers_) {
    raft_peers_ = std::move(admitted);
    effects.raft_peers = raft_peers_;
  }
  SaveProgressIfDue(now, effects);
}

void Lineage::SaveProgressIfDue(Instant now, Effects& effects) {
  // A node without sessions has nobody to witness its progress, so it spares the disk.
  if (saving_.has_value() || now < next_save_ || sessions_.empty()) return;
  next_save_ = now + kSaveInterval;
  Save(self_.progress() + 1, effects);
}

void Lineage::Save(uint64_t progress, Effects& effects) {
  CHECK(!saving_.has_value()) << "OnSaved could not tell two saves apart";
  saving_ = progress;
  for (auto& [address, session] : sessions_) {
    if (session.mark_save == MarkSave::kNotBegun && HasMarkOf(session)) session.mark_save = MarkSave::kRunning;
  }
  effects.save = FileWith(progress).SerializeAsString();
}

void Lineage::OnSaved(bool ok) {
  // A refused process announces no further progress, so that its peers keep no trace of it.
  if (ok && !refused_ && saving_.has_value()) self_.set_progress(*saving_);
  saving_.reset();
  // A failed save ends the wait too, because a node with a full disk must still take part in Raft.
  for (auto& [address, session] : sessions_) {
    if (session.mark_save == MarkSave::kRunning) session.mark_save = MarkSave::kDone;
  }
}

void Lineage::Send(const std::string& address, decltype(swim::Message::body) body, bool reply, Effects& effects) const {
  Stamp stamp = StampFor(address);
  stamp.set_reply(reply);
  swim::Message message{.cluster_id = swim_.cluster_id(), .from = swim_.self(), .body = std::move(body)};
  effects.send.emplace_back(swim::Outgoing{address, std::move(message)}, std::move(stamp));
}

}  // namespace troupe
