#include "cluster/swim/swim.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>
#include <variant>

#include "cluster/swim/well_formed.h"
#include "glog/logging.h"

namespace troupe::swim {
namespace {

// The number of facts in each message's gossip that are drawn from the table: so a node learns between two syncs what
// it has missed.
constexpr size_t kRandomFacts = 2;
// The most members that this node tells itself when it leaves; the others hear it from them.
constexpr size_t kGoodbyes = 16;

}  // namespace

Swim::Swim(const Config& config, std::string cluster_id, Node self, Random random)
    : config_(config), cluster_id_(std::move(cluster_id)), self_(std::move(self)), random_(random) {
  CHECK(config_.probe_timeout < config_.probe_period);
  // A number on a disk must not keep a node from starting, and other nodes take no generation above kMaxCount.
  self_.generation = std::min(self_.generation, kMaxCount);
  CHECK(IsWellFormed(self_)) << self_.name << " " << self_.id << " " << self_.address;
  next_seq_ = random_.Next() >> 1;
}

void Swim::Leave(Instant now, Effects& effects) {
  if (leaving_ || refused_) return;
  Step step{now, effects};
  leaving_ = true;
  joining_.reset();
  probe_.reset();
  held_joins_.clear();
  queue_.Put(SelfFact(), GossipQueue::Urgency::kUrgent);
  for (const Member* member : PickMembers(kGoodbyes, [](const Member& m) { return IsActive(m.state); })) {
    Send(step, member->node.address, Gossip{}, {SelfFact()});
  }
  Arm(step);
}

bool Swim::LetGo(Instant now, const std::string& name, Effects& effects) {
  const MemberRecord* record = table_.Find(name);
  if (record == nullptr || record->member.state != State::kDead) return false;
  Step step{now, effects};
  const Member dead = record->member;
  Learn(step, Update{.node = dead.node, .incarnation = dead.incarnation, .state = State::kLeft, .from = self_.name});
  Arm(step);
  return true;
}

void Swim::SkipGeneration(Instant now, Effects& effects) {
  if (refused_ || leaving_) return;
  Step step{now, effects};
  RaiseGeneration(step, self_.generation + 1);
  Arm(step);
}

bool Swim::FromThisCluster(const Message& message) const {
  return !cluster_id_.empty() && message.cluster_id == cluster_id_;
}

void Swim::Receive(Instant now, const Message& message, Effects& effects) {
  if (refused_) return;
  Step step{now, effects};
  if (!IsWellFormed(message)) {
    ++counters_.dropped;
  } else if (std::holds_alternative<JoinRequest>(message.body)) {
    OnJoinRequest(step, message);
  } else if (const auto* answer = std::get_if<JoinAnswer>(&message.body)) {
    OnJoinAnswer(step, message, *answer);
  } else if (FromThisCluster(message)) {
    OnMember(step, message);
  } else {
    ++counters_.dropped;
    if (const auto* sync = std::get_if<Sync>(&message.body)) OnForeignSync(step, message, *sync);
  }
  Arm(step);
}

// A node that has lost its data, and was founded anew in its old place, knows nothing of its cluster. The members there
// call it now and then, as they do with each that is gone; so both sides find out, and tell their operators.
void Swim::OnForeignSync(Step step, const Message& message, const Sync& sync) {
  if (cluster_id_.empty() || message.cluster_id.empty()) return;
  if (Supersedes(message.cluster_id, cluster_id_)) return Refuse(step, Event::Reason::kRecovered, message.from);
  if (Supersedes(cluster_id_, message.cluster_id)) {
    step.effects.events.push_back(
        Event{.kind = Event::Kind::kReplaced, .member = *Find(self_.name), .other = message.from});
    if (!sync.answer) Send(step, message.from.address, Sync{.table = {SelfFact()}, .answer = true});
    return;
  }
  const auto is_here = [](const Node& a, const Node& b) { return a.name == b.name || a.address == b.address; };
  if (sync.answer) {
    for (const auto& [name, record] : table_.records()) {
      if (record.member.state != State::kDead || !is_here(record.member.node, message.from)) continue;
      step.effects.events.push_back(
          Event{.kind = Event::Kind::kForeign, .member = record.member, .other = message.from});
      return;
    }
    return;
  }
  const auto meant = std::ranges::find_if(
      sync.table, [&](const Update& row) { return row.state != State::kLeft && is_here(row.node, self_); });
  if (meant == sync.table.end()) return;
  step.effects.events.push_back(Event{
      .kind = Event::Kind::kTaken, .member = *Find(self_.name), .other = message.from, .words = meant->node.name});
  Send(step, message.from.address, Sync{.table = {SelfFact()}, .answer = true});
}

void Swim::OnMember(Step step, const Message& message) {
  const Update sender{.node = message.from, .incarnation = message.incarnation, .state = State::kAlive, .from = ""};
  if (message.from.name == self_.name) {
    if (CompareRuns(message.from, self_) == 0) {
      ++counters_.dropped;
      return;
    }
    LearnOfSelf(step, sender);
    // One of the two nodes must go, and it goes only when it hears of the other.
    if (!refused_ && message.from.address != self_.address) Send(step, message.from.address, Gossip{}, {SelfFact()});
    return;
  }
  if (const auto* ping = std::get_if<Ping>(&message.body); ping != nullptr && ping->target != self_.name) {
    ++counters_.dropped;
    return;
  }
  Learn(step, sender);
  for (const Update& update : message.gossip) Learn(step, update);
  if (refused_) return;
  if (const auto* ping = std::get_if<Ping>(&message.body)) OnPing(step, message, *ping);
  if (const auto* request = std::get_if<PingRequest>(&message.body)) OnPingRequest(step, message, *request);
  if (const auto* ack = std::get_if<Ack>(&message.body)) OnAck(step, message, *ack);
  if (const auto* nack = std::get_if<Nack>(&message.body)) OnNack(message, *nack);
  if (const auto* sync = std::get_if<Sync>(&message.body)) OnSync(step, message, *sync);
}

void Swim::OnSync(Step step, const Message& message, const Sync& sync) {
  // The answer holds what this node believed before, not what the sender has just told it.
  std::vector<Update> before;
  if (!sync.answer) before = TableFor(step, message.from.address, sync.table);
  LearnTable(step, sync.table);
  if (refused_ || sync.answer) return;
  Send(step, message.from.address, Sync{.table = std::move(before), .answer = true});
}

void Swim::Tick(Instant now, Effects& effects) {
  if (refused_) return;
  Step step{now, effects};
  const Instant due = NextDeadline();
  if (now > due && now - due > config_.probe_period) Stalled(step);
  ProbeTick(step);
  RelayTick(step);
  HeldJoinTick(step);
  ExpireSuspicions(step);
  if (now >= next_gossip_) GossipTick(step);
  if (now >= next_sync_) SyncTick(step);
  if (now >= next_contact_) ContactDead(step);
  if (joining_ && now >= joining_->next_ask) AskSeeds(step);
  if (joining_ && now >= joining_->next_complaint) Complain(step);
  Arm(step);
}

// This node itself stood still, and the answers that it waits for may lie unread. If it judged now, it would declare
// others dead for a fault of its own.
void Swim::Stalled(Step step) {
  AddHealth(1);
  if (probe_) next_probe_ = step.now;
  probe_.reset();
  table_.PostponeSuspicions(step.now + config_.probe_period);
  for (HeldJoin& held : held_joins_) {
    held.ping_again = step.now;
    held.end = step.now + 2 * config_.probe_timeout;
  }
}

void Swim::GossipTick(Step step) {
  next_gossip_ = step.now + config_.gossip_period;
  auto hears = [&](const Member& member) {
    return IsActive(member.state) ||
           (member.state == State::kDead && step.now - member.since < config_.gossip_to_the_dead);
  };
  for (const Member* member : PickMembers(static_cast<size_t>(config_.gossip_fanout), hears)) {
    if (queue_.empty()) break;
    Send(step, member->node.address, Gossip{});
  }
}

void Swim::SyncTick(Step step) {
  next_sync_ = step.now + SyncPeriod(config_.sync_period, ActiveWithSelf());
  for (const Member* member : PickMembers(1, [](const Member& m) { return m.state == State::kAlive; })) {
    Send(step, member->node.address, Sync{.table = TableFor(step, member->node.address)});
  }
}

void Swim::ContactDead(Step step) {
  next_contact_ = step.now + config_.dead_contact_period;
  ForgetGone(step);
  std::vector<std::string> addresses;
  for (const Member* member : PickMembers(1, [](const Member& m) { return m.state == State::kDead; })) {
    addresses.push_back(member->node.address);
  }
  std::vector<std::string> lonely = joining_ ? std::vector<std::string>() : seeds_;
  for (const auto& [name, record] : table_.records()) {
    if (IsActive(record.member.state)) std::erase(lonely, record.member.node.address);
  }
  for (std::string& seed : PickRandom(std::move(lonely), 1, random_)) {
    if (addresses.empty() || addresses.front() != seed) addresses.push_back(std::move(seed));
  }
  for (const std::string& address : addresses) Send(step, address, Sync{.table = TableFor(step, address)});
}

void Swim::ForgetGone(Step step) {
  std::vector<std::string> forgotten;
  std::vector<std::pair<Instant, std::string>> left;
  for (const auto& [name, record] : table_.records()) {
    if (!IsActive(record.member.state) && step.now - record.member.since >= config_.remember_gone) {
      forgotten.push_back(name);
    } else if (LeftLongAgo(step, record.member)) {
      left.emplace_back(record.member.since, name);
    }
  }
  std::ranges::sort(left);
  for (size_t i = 0; i + config_.max_left < left.size(); ++i) forgotten.push_back(left[i].second);
  for (const std::string& name : forgotten) Forget(step, name);
}

void Swim::Forget(Step step, const std::string& name) {
  const Member forgotten = table_.Find(name)->member;
  if (IsActive(forgotten.state)) round_.Remove(name);
  table_.Erase(name);
  queue_.Erase(name);
  Tell(step, Event::Kind::kForgotten, forgotten);
}

void Swim::Arm(Step step) {
  const bool is_at_home = !cluster_id_.empty() && table_.active() > 0;
  if (joining_ && is_at_home && !joining_->needs_grant) FinishJoin(step);
  auto arm = [&](Instant& clock, bool wanted, Duration period) {
    if (!wanted || refused_) {
      clock = Instant::Never();
    } else if (clock == Instant::Never()) {
      // The clock starts anywhere in the period, so that nodes that start together do not stay in step.
      clock = step.now + period * (static_cast<double>(1 + random_.Below(1000)) / 1000);
    }
  };
  const bool has_others = table_.active() > 0;
  const bool has_gone = table_.size() > table_.active();
  arm(next_probe_, has_others && !leaving_, config_.probe_period);
  arm(next_gossip_, has_others && !queue_.empty(), config_.gossip_period);
  arm(next_sync_, has_others && !leaving_, config_.sync_period);
  arm(next_contact_, (has_gone || !seeds_.empty()) && !cluster_id_.empty() && !leaving_, config_.dead_contact_period);
}

Instant Swim::NextDeadline() const {
  if (refused_) return Instant::Never();
  Instant next = std::min({next_probe_, next_gossip_, next_sync_, next_contact_, table_.FirstDeadline()});
  if (probe_) next = std::min(next, probe_->asked_helpers ? probe_->end : probe_->timeout);
  for (const auto& [seq, relay] : relays_) next = std::min({next, relay.nack_at, relay.end});
  for (const HeldJoin& held : held_joins_) next = std::min({next, held.ping_again, held.end});
  if (joining_) next = std::min({next, joining_->next_ask, joining_->next_complaint});
  return next;
}

void Swim::Send(Step step, const std::string& address, decltype(Message::body) body, std::vector<Update> first) {
  Message message{.cluster_id = cluster_id_,
                  .from = self_,
                  .incarnation = incarnation_,
                  .body = std::move(body),
                  .gossip = std::move(first)};
  bool carries_table = std::holds_alternative<Sync>(message.body) ||
                       std::holds_alternative<JoinRequest>(message.body) ||
                       std::holds_alternative<JoinAnswer>(message.body);
  if (!carries_table) AddGossip(message);
  step.effects.messages.push_back(Outgoing{.address = address, .message = std::move(message)});
}

void Swim::AddGossip(Message& message) {
  std::vector<Update>& gossip = message.gossip;
  const size_t room = config_.gossip_updates - std::min(config_.gossip_updates, gossip.size() + kRandomFacts);
  for (Update& update : queue_.Take(room, RetransmitLimit(config_.retransmit_lambda, ActiveWithSelf()))) {
    gossip.push_back(std::move(update));
  }
  // These facts are only about members that are held for alive: an old death that is told as news would be believed,
  // and a suspicion would pass for that of another accuser.
  auto is_alive = [&](const std::string& name) { return table_.Find(name)->member.state == State::kAlive; };
  for (const std::string* name : round_.Sample(kRandomFacts, is_alive, random_)) {
    gossip.push_back(FactOf(table_.Find(*name)->member, ""));
  }
}

bool Swim::LeftLongAgo(Step step, const Member& member) const {
  return member.state == State::kLeft && step.now - member.since >= config_.gossip_to_the_dead;
}

std::vector<Update> Swim::TableFor(Step step, const std::string& address, const std::vector<Update>& theirs) const {
  std::set<std::string_view> expected;
  for (const Update& row : theirs) {
    if (row.state != State::kLeft) expected.insert(row.node.name);
  }
  std::vector<Update> table{SelfFact()};
  for (const auto& [name, record] : table_.records()) {
    if (LeftLongAgo(step, record.member) && record.member.node.address != address && !expected.contains(name)) continue;
    table.push_back(FactOf(record.member, self_.name));
  }
  return table;
}

std::vector<const Member*> Swim::PickMembers(size_t count, absl::FunctionRef<bool(const Member&)> wanted) {
  std::vector<const Member*> members;
  for (const auto& [name, record] : table_.records()) {
    if (wanted(record.member)) members.push_back(&record.member);
  }
  return PickRandom(std::move(members), count, random_);
}

void Swim::Tell(Step step, Event::Kind kind, const Member& member, std::string accuser) {
  step.effects.events.push_back(Event{.kind = kind, .member = member, .accuser = std::move(accuser)});
}

void Swim::Refuse(Step step, Event::Reason reason, std::optional<Node> other, std::string words) {
  refused_ = true;
  step.effects.events.push_back(Event{.kind = Event::Kind::kRefused,
                                      .member = *Find(self_.name),
                                      .reason = reason,
                                      .other = std::move(other),
                                      .words = std::move(words)});
}

const std::string& Swim::cluster_id() const { return cluster_id_; }
const Node& Swim::self() const { return self_; }
int Swim::health() const { return health_; }
const Counters& Swim::counters() const { return counters_; }

void Swim::VisitMembers(absl::FunctionRef<void(const Member&)> visit) const {
  const auto after_self = table_.records().upper_bound(self_.name);
  for (auto record = table_.records().begin(); record != after_self; ++record) visit(record->second.member);
  visit(*Find(self_.name));
  for (auto record = after_self; record != table_.records().end(); ++record) visit(record->second.member);
}

std::vector<Member> Swim::Members() const {
  std::vector<Member> members;
  VisitMembers([&](const Member& member) { members.push_back(member); });
  return members;
}

std::optional<Member> Swim::Find(const std::string& name) const {
  if (name == self_.name) {
    return Member{.node = self_, .incarnation = incarnation_, .state = leaving_ ? State::kLeft : State::kAlive};
  }
  const MemberRecord* record = table_.Find(name);
  return record == nullptr ? std::nullopt : std::optional<Member>(record->member);
}

}  // namespace troupe::swim
