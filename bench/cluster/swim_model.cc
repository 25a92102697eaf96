#include "bench/cluster/swim_model.h"

#include <algorithm>
#include <string>
#include <utility>

#include "cluster/swim/gossip_queue.h"

namespace troupe {
namespace {

using ModelKind = ModelMessage::Kind;

// As in cluster/swim: each message also carries so many random entries of the table.
constexpr size_t kRandomEntries = 2;

Instant RandomPhase(Duration period, Random& random) {
  return Instant() + period * (static_cast<double>(random.Below(1000)) / 1000);
}

}  // namespace

ModelMember::ModelMember(const swim::Config& config, MemberId self, size_t members, Random random,
                         ModelEffects& effects)
    : config_(config),
      self_(self),
      retransmit_limit_(swim::RetransmitLimit(config.retransmit_lambda, members)),
      random_(random),
      effects_(effects),
      table_(members),
      next_probe_(RandomPhase(config.probe_period, random_)),
      next_sync_(RandomPhase(swim::SyncPeriod(config.sync_period, members), random_)) {}

void ModelMember::Tick(Instant now) {
  now_ = now;
  TickProbe();
  for (Relay& relay : relays_) {
    if (now < relay.nack_at) continue;
    relay.nack_at = Instant::Never();
    Send({ModelKind::kNack, relay.origin, relay.origin_seq});
  }
  std::erase_if(relays_, [&](const Relay& relay) { return now >= relay.end; });
  for (auto next = suspects_.begin(); next != suspects_.end();) {
    const auto& [member, suspect] = *next++;
    if (now >= suspect.deadline) Accept({member, table_[member].incarnation, swim::State::kDead, self_});
  }
  if (now >= next_gossip_) {
    next_gossip_ = now + config_.gossip_period;
    for (int i = 0; i < config_.gossip_fanout && !queue_.empty(); ++i) Send({ModelKind::kGossip, PickPeer()});
  }
  if (now >= next_sync_) {
    next_sync_ = now + swim::SyncPeriod(config_.sync_period, table_.size());
    SendTable(ModelKind::kSync, PickPeer());
  }
}

void ModelMember::TickProbe() {
  if (probe_ && now_ >= probe_->timeout) {
    probe_->timeout = Instant::Never();
    probe_->silent_helpers = config_.indirect_checks;
    for (int i = 0; i < config_.indirect_checks; ++i) {
      Send({ModelKind::kPingRequest, PickPeer(), probe_->seq, probe_->target});
    }
  }
  if (now_ < next_probe_) return;
  if (probe_) {
    AddHealth(probe_->silent_helpers);
    Learn({probe_->target, table_[probe_->target].incarnation, swim::State::kSuspect, self_});
  }
  const int scale = health_ + 1;
  next_probe_ = now_ + scale * config_.probe_period;
  probe_ = Probe{.seq = ++next_seq_, .target = PickPeer(), .timeout = now_ + scale * config_.probe_timeout};
  ModelMessage ping{ModelKind::kPing, probe_->target, probe_->seq};
  if (table_[ping.to].state == swim::State::kSuspect) ping.updates.push_back(UpdateAbout(ping.to));
  Send(std::move(ping));
}

void ModelMember::Receive(Instant now, const ModelMessage& message) {
  now_ = now;
  // Cache misses in the tables are most of the time that a large simulation takes.
  for (const ModelUpdate& update : message.updates) __builtin_prefetch(&table_[update.member]);
  Learn({message.from, message.incarnation});
  if (message.kind == ModelKind::kSync) SendTable(ModelKind::kSyncAnswer, message.from);
  const bool is_table = message.kind == ModelKind::kSync || message.kind == ModelKind::kSyncAnswer;
  for (const ModelUpdate& update : message.updates) {
    // A death in another member's table counts only as a suspicion.
    const bool doubted = is_table && update.state != swim::State::kAlive;
    Learn(doubted ? ModelUpdate{update.member, update.incarnation, swim::State::kSuspect, self_} : update);
  }
  if (message.kind == ModelKind::kPing) {
    ModelMessage ack{ModelKind::kAck, message.from, message.seq};
    if (table_[ack.to].state != swim::State::kAlive) ack.updates.push_back(UpdateAbout(ack.to));
    Send(std::move(ack));
  } else if (message.kind == ModelKind::kPingRequest && message.target != self_) {
    relays_.push_back(
        {++next_seq_, message.seq, message.from, now + 0.8 * config_.probe_timeout, now + 2 * config_.probe_period});
    Send({ModelKind::kPing, message.target, next_seq_});
  } else if (message.kind == ModelKind::kAck) {
    OnAck(message.seq);
  } else if (message.kind == ModelKind::kNack && probe_ && probe_->seq == message.seq) {
    --probe_->silent_helpers;
  }
}

void ModelMember::OnAck(uint64_t seq) {
  if (probe_ && probe_->seq == seq) {
    probe_.reset();
    AddHealth(-1);
  } else if (const auto relay = std::ranges::find(relays_, seq, &Relay::seq); relay != relays_.end()) {
    Send({ModelKind::kAck, relay->origin, relay->origin_seq});
    relays_.erase(relay);
  }
}

// The rules are those of cluster/swim/member_table.h.
void ModelMember::Learn(const ModelUpdate& update) {
  const Entry known = table_[update.member];
  if (update.state == swim::State::kAlive) {
    if (update.incarnation > known.incarnation) Accept(update);
    return;
  }
  if (update.incarnation < known.incarnation || known.state == swim::State::kDead) return;
  if (update.member == self_) {
    AddHealth(1);
    Accept({self_, static_cast<uint8_t>(update.incarnation + 1)});
  } else if (update.incarnation > known.incarnation || update.state != known.state) {
    Accept(update);
  } else if (Suspect& suspect = suspects_.at(update.member);
             suspect.suspicion.Confirm(std::to_string(update.accuser))) {
    suspect.deadline = suspect.suspicion.Deadline();
    Enqueue(update, /*replaces=*/false);
  }
}

void ModelMember::Accept(const ModelUpdate& update) {
  const Entry before = std::exchange(table_[update.member], {update.incarnation, update.state});
  suspects_.erase(update.member);
  if (update.state == swim::State::kSuspect) {
    const swim::Suspicion suspicion(now_, std::to_string(update.accuser), config_, table_.size());
    suspects_.emplace(update.member, Suspect{suspicion, suspicion.Deadline()});
  }
  if (update.state == swim::State::kDead) effects_.deaths.push_back(update.member);
  Enqueue(update, /*replaces=*/before.incarnation > 0 || before.state != swim::State::kAlive);
}

void ModelMember::Enqueue(const ModelUpdate& update, bool replaces) {
  if (replaces) std::erase_if(queue_, [&](const Rumor& rumor) { return rumor.update.member == update.member; });
  queue_.push_back({.update = update, .number = ++rumors_});
}

void ModelMember::Send(ModelMessage message) {
  const size_t count = std::min(queue_.size(), config_.gossip_updates - kRandomEntries - message.updates.size());
  if (count > 0) {
    const auto taken = queue_.end() - static_cast<ptrdiff_t>(count);
    message.updates.reserve(config_.gossip_updates);
    for (auto rumor = taken; rumor != queue_.end(); ++rumor) {
      message.updates.push_back(rumor->update);
      ++rumor->sent;
    }
    const auto order = [](const Rumor& a, const Rumor& b) {
      return a.sent != b.sent ? a.sent > b.sent : a.number < b.number;
    };
    std::inplace_merge(std::upper_bound(queue_.begin(), taken, *taken, order), taken, queue_.end(), order);
    queue_.erase(queue_.begin(),
                 std::ranges::find_if(queue_, [&](const Rumor& rumor) { return rumor.sent < retransmit_limit_; }));
  }
  for (size_t i = 0; i < kRandomEntries; ++i) {
    const ModelUpdate update = UpdateAbout(PickPeer());
    if (update.state == swim::State::kAlive && update.incarnation > 0) message.updates.push_back(update);
  }
  message.from = self_;
  message.incarnation = table_[self_].incarnation;
  effects_.messages.push_back(std::move(message));
}

void ModelMember::SendTable(ModelKind kind, MemberId to) {
  ModelMessage message{.kind = kind, .to = to, .from = self_, .incarnation = table_[self_].incarnation};
  for (size_t member = 0; member < table_.size(); ++member) {
    if (table_[member].incarnation == 0 && table_[member].state == swim::State::kAlive) continue;
    message.updates.push_back(UpdateAbout(static_cast<MemberId>(member)));
  }
  effects_.messages.push_back(std::move(message));
}

// Most members stay alive, so this ends soon.
MemberId ModelMember::PickPeer() {
  while (true) {
    const auto member = static_cast<MemberId>(random_.Below(table_.size()));
    if (member != self_ && table_[member].state != swim::State::kDead) return member;
  }
}

ModelUpdate ModelMember::UpdateAbout(MemberId member) const {
  return {member, table_[member].incarnation, table_[member].state, self_};
}

void ModelMember::AddHealth(int delta) { health_ = std::clamp(health_ + delta, 0, config_.max_health); }

}  // namespace troupe
