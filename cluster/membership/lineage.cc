#include "cluster/membership/lineage.h"

#include <algorithm>
#include <variant>

#include "cluster/swim/well_formed.h"

namespace troupe {
namespace {

constexpr int kMaxRuns = 32;
constexpr size_t kMaxRememberedPeers = 256;
constexpr size_t kMaxSessions = 16384;
constexpr size_t kMaxHeldMessages = 4;
constexpr int kGracePeriods = 3;
constexpr int kMaxHoldPeriods = 2;
constexpr int kObjectionPeriods = 10;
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
  self_.set_token(std::max<uint64_t>(token, 1));
}

Lineage::Stamp Lineage::StampFor(const std::string& address) const {
  Stamp stamp;
  *stamp.mutable_sender() = self_;
  stamp.set_no_replicas(!is_storage_node_());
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
  const bool from_self = stamp.has_value() && stamp->sender().token() == self_.token();
  const bool same_cluster = !swim_.cluster_id().empty() && message.cluster_id == swim_.cluster_id();
  if (from_self || !same_cluster || !swim::IsWellFormed(message.from)) {
    effects.accepted.push_back(std::move(message));
    return effects;
  }
  Session& session = SessionOf(message.from, stamp.has_value() ? stamp->sender().token() : 0);
  if (stamp.has_value() && Update(session, *stamp)) Send(session.node.address, swim::Gossip{}, /*reply=*/true, effects);
  if (!stamp.has_value() || !stamp->reply()) session.held.emplace_back(now, std::move(message));
  if (session.held.size() > kMaxHeldMessages) session.held.erase(session.held.begin());

  const bool accepts = Accepts(session);
  const bool may_join = BothPassed(session) || session.node.id == swim_.self().id;
  if (accepts || may_join) {
    for (auto& [since, held] : std::exchange(session.held, {})) {
      if (now - since <= kMaxHoldPeriods * period_ && (accepts || IsAboutJoining(held)))
        effects.accepted.push_back(std::move(held));
    }
  }
  effects.generation_reused = accepts && stamp.has_value() && stamp->recipient() == self_.token() &&
                              stamp->previous_generation() == swim_.self().generation && !is_storage_node_();
  Report(now, session, effects);
  const bool is_new = accepts && Remember(session);
  if (is_new || !settled_ || accepts != raft_peers_.contains(session.node.address)) Refresh(now, effects);
  return effects;
}

Lineage::Session& Lineage::SessionOf(const swim::Node& node, uint64_t token) {
  if (sessions_.size() >= kMaxSessions) {
    std::erase_if(sessions_, [this](const auto& entry) { return !raft_peers_.contains(entry.first); });
  }
  Session& session = sessions_[node.address];
  if (session.process.token() != token || session.node.id != node.id) {
    const uint64_t previous = session.node.id == node.id ? session.node.generation : 0;
    session = {};
    session.previous_generation = previous;
  }
  session.node = node;
  session.process.set_token(token);
  session.process.set_generation(node.generation);
  return session;
}

bool Lineage::Update(Session& session, const Stamp& stamp) const {
  session.process.set_progress(std::max(session.process.progress(), stamp.sender().progress()));
  session.no_replicas = stamp.no_replicas();
  if (stamp.recipient() != self_.token()) return true;
  const bool is_news = !session.self_passed.has_value() || session.self_checked != stamp.seen().token();
  session.self_passed = !stamp.has_seen() || HasPassed(stamp.seen());
  session.self_checked = stamp.seen().token();
  if (stamp.checked() != 0) {
    session.peer_passed = stamp.passed();
    session.peer_checked = stamp.checked();
  }
  // Without news, a reply gets no reply, or two nodes that reject each other would never stop.
  return is_news || (!stamp.reply() && !(stamp.accepts() && BothPassed(session)));
}

const Lineage::Mark* Lineage::SeenOf(const swim::Node& node) const {
  const auto peer = file_.peers().find(node.id);
  return peer == file_.peers().end() ? nullptr : &peer->second.seen();
}

bool Lineage::HasPassed(const Mark& seen) const {
  if (seen.token() == self_.token()) return true;
  const auto run = std::ranges::find(file_.runs(), seen.token(), &Mark::token);
  if (run != file_.runs().end()) return run->progress() >= seen.progress();
  // What lies before the oldest process that is stored cannot be checked.
  return seen.generation() < (file_.runs().empty() ? swim_.self().generation : file_.runs(0).generation());
}

std::optional<bool> Lineage::PeerHasPassed(const Session& session) const {
  const Mark* const seen = SeenOf(session.node);
  if (seen == nullptr || seen->token() == session.process.token()) return true;
  return session.peer_checked == seen->token() ? std::optional(session.peer_passed) : std::nullopt;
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
    if (session.process.progress() > 0) running.insert(session.node.name);
  }
  return outdated == remembered || running.size() > remembered.size() / 2;
}

void Lineage::Report(Instant now, Session& session, Effects& effects) {
  if (session.process.token() == 0) return;
  const std::optional<bool> peer_passed = PeerHasPassed(session);
  const bool outdated = session.self_passed == false && peer_passed == true && !HasRival(session);
  if (!outdated && peer_passed != false) return;
  swim::Event event{
      .kind = swim::Event::Kind::kDiverged, .member = *swim_.Find(swim_.self().name), .other = session.node};
  const bool accused = outdated && IsSeedOrMember(session.node);
  const bool ahead = !outdated && !is_storage_node_() && ClusterWasRolledBack();
  if (accused) event.reason = swim::Event::Reason::kOutdated;
  if (ahead) event.reason = swim::Event::Reason::kAhead;
  if (accused && session.no_replicas && !met_storage_node_) {
    // A witness that ends at each start makes no progress, so restarting it does not prolong the wait.
    if (objectors_.empty() || session.process.progress() > 0) objection_ends_ = now + kObjectionPeriods * period_;
    objectors_.insert(session.node.address);
    settled_ = false;
  }
  if (ahead || (accused && !session.no_replicas)) {
    event.kind = swim::Event::Kind::kRefused;
    refused_ = true;
    effects.raft_peers.emplace();
  } else if (now < session.next_report) {
    return;
  }
  // Without any stored process, each restart would bring the generation closer to passing.
  if (accused && file_.runs().empty() && self_.progress() == 0 && !saving_.has_value()) Save(0, effects);
  session.next_report = now + kReportInterval;
  effects.events.push_back(std::move(event));
}

bool Lineage::Remember(const Session& session) {
  if (!settled_ || session.no_replicas || session.process.progress() == 0) return false;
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
  if (is_new) next_save_ = Instant::FromNanos(INT64_MIN);
  return is_new;
}

void Lineage::Forget(const std::string& name) {
  auto& peers = *file_.mutable_peers();
  for (auto peer = peers.begin(); peer != peers.end();) peer = peer->second.name() == name ? peers.erase(peer) : ++peer;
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
    if (session != sessions_.end() && Accepts(session->second)) return;
    // Older releases answer a ping too.
    Send(member.node.address, swim::Ping{.target = member.node.name}, /*reply=*/false, effects);
  });
  if (now > objection_ends_) objectors_.clear();
  for (const std::string& address : objectors_) Send(address, swim::Gossip{}, /*reply=*/false, effects);
  Refresh(now, effects);
  return effects;
}

bool Lineage::HasHeardFromAll(const std::set<std::string>& accepted) const {
  if (swim_.self().generation == 1) return true;
  // Such a directory may be older than its cluster's other members. Of two peers, one has been in every quorum of
  // three.
  if (file_.peers().size() < 2) return false;
  std::set<std::string> names;
  for (const std::string& address : accepted) names.insert(sessions_.at(address).node.name);
  return std::all_of(file_.peers().begin(), file_.peers().end(),
                     [&](const auto& peer) { return names.contains(peer.second.name()); });
}

internal::v1::LineageFile Lineage::FileWith(uint64_t progress) const {
  internal::v1::LineageFile file = file_;
  file.set_cluster_id(swim_.cluster_id());
  file.set_node_id(swim_.self().id);
  if (file.runs_size() >= kMaxRuns) file.mutable_runs()->DeleteSubrange(0, 1);
  Mark& self = *file.add_runs() = self_;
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
  if (accepted != raft_peers_) effects.raft_peers = raft_peers_ = std::move(accepted);

  // A node that has no peers has no witnesses either.
  if (saving_.has_value() || now < next_save_ || sessions_.empty()) return;
  next_save_ = now + kSaveInterval;
  Save(self_.progress() + 1, effects);
}

void Lineage::Save(uint64_t progress, Effects& effects) {
  saving_ = progress;
  effects.save = FileWith(progress).SerializeAsString();
}

void Lineage::OnSaved(bool ok) {
  if (ok && !refused_ && saving_.has_value()) self_.set_progress(*saving_);
  saving_.reset();
}

void Lineage::Send(const std::string& address, decltype(swim::Message::body) body, bool reply, Effects& effects) const {
  Stamp stamp = StampFor(address);
  stamp.set_reply(reply);
  swim::Message message{.cluster_id = swim_.cluster_id(), .from = swim_.self(), .body = std::move(body)};
  effects.send.emplace_back(swim::Outgoing{address, std::move(message)}, std::move(stamp));
}

}  // namespace troupe
