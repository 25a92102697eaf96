#include "tests/progress/turn_history.h"

namespace troupe::sim {

void TurnHistory::OnCalled(const PlannedMessage& message) {
  Delivery& delivery = deliveries_[message.number];
  delivery.called = delivery.called.value_or(findings_.Now());
}

void TurnHistory::OnAnswered(const PlannedMessage& message, TurnNumber reply) {
  Delivery& delivery = deliveries_[message.number];
  delivery.answered = delivery.answered.value_or(findings_.Now());
  if (message.kind == PlannedMessage::Kind::kJob && !delivery.id.has_value()) {
    waiting_jobs_[message.type()].insert(message.number);
  }
  if (message.is_tell()) return;
  if (reply >= turns_.size() || turns_[reply].message != &message) {
    return findings_.Fail("reply", message.ToString(), " got a reply that its handler never gave");
  }
  if (message.writes() && delivery.reply != 0 && delivery.reply != reply) {
    findings_.Fail("reply", message.ToString(), " got two different replies");
  }
  if (delivery.timed_out) findings_.Fail("timeout", message.ToString(), " got a reply after its timeout");
  delivery.reply = reply;
  if (message.durable()) return;
  for (auto& [id, instance] : actors_[message.actor].instances) {
    if (id == turns_[reply].instance || instance.created >= *delivery.called) continue;
    instance.replaced = instance.replaced.value_or(findings_.Now());
  }
}

void TurnHistory::OnTimedOut(const PlannedMessage& request) {
  Delivery& delivery = deliveries_[request.number];
  delivery.timed_out = true;
  if (!request.may_time_out()) findings_.Fail("timeout", request.ToString(), " timed out early");
  if (delivery.reply != 0) findings_.Fail("timeout", request.ToString(), " timed out after its reply");
}

TurnNumber TurnHistory::BeginTurn(const PlannedMessage& message, const std::string& id, const InstanceId& instance_id,
                                  TurnNumber state) {
  last_turn_ = findings_.Now();
  const TurnNumber number = turns_.size();
  turns_.push_back({&message, instance_id, state, last_turn_});
  ActorTurns& actor = actors_[message.actor];
  Instance& instance = actor.instances.try_emplace(instance_id, Instance{last_turn_, state}).first->second;
  if (message.durable()) {
    CheckDurableInstance(turns_.back(), instance);
  } else if (actor.last != 0) {
    CheckVolatileInstance(turns_.back(), instance, turns_[actor.last]);
  }
  if (message.writes()) CheckId(message, id);
  instance.state = message.writes() ? number : state;
  waiting_jobs_[message.type()].erase(message.number);
  return actor.last = number;
}

void TurnHistory::EndTurn(TurnNumber turn) {
  last_turn_ = findings_.Now();
  have_run_.insert(turns_[turn].message->number);
}

void TurnHistory::CheckId(const PlannedMessage& message, const std::string& id) {
  std::optional<std::string>& known = deliveries_[message.number].id;
  if (known.has_value()) {
    if (*known != id) findings_.Fail("message ID", message.ToString(), " had the ID ", *known, ", and now has ", id);
  } else if (!ids_.insert(id).second) {
    findings_.Fail("message ID", message.ToString(), " has the ID of another message: ", id);
  }
  known = id;
}

void TurnHistory::CheckDurableInstance(const Turn& turn, const Instance& instance) {
  if (instance.state == turn.state) return;
  const bool missed = turn.state > instance.state;
  const Turn& other = turns_.at(missed ? turn.state : instance.state);
  findings_.Fail("stale instance", turn.message->ToString(), " runs on ", turn.instance.first, " in an instance that ",
                 missed ? "has missed " : "has seen a discarded turn: ", other.message->ToString(), " on ",
                 other.instance.first);
}

void TurnHistory::CheckVolatileInstance(const Turn& turn, const Instance& instance, const Turn& previous) {
  if (instance.replaced.has_value() && *instance.replaced < *deliveries_[turn.message->number].called) {
    findings_.Fail("returned instance", turn.message->ToString(), " runs on ", turn.instance.first,
                   " in an instance that another had replaced");
  }
  if (previous.instance != turn.instance && findings_.CalmSince(previous.began) &&
      !draining_.contains(previous.instance.first)) {
    findings_.Fail("moved actor", turn.message->ToString(), " runs in another instance on ", turn.instance.first,
                   ", although the actor is not durable and was active on ", previous.instance.first);
  }
}

std::vector<const PlannedMessage*> TurnHistory::CheckEffects(const std::map<std::string, TurnNumber>& states) {
  std::vector<TurnNumber> committed(program_.messages().size());
  std::multimap<std::string, TurnNumber> lives(states.begin(), states.end());
  for (const PlannedMessage& message : program_.messages()) {
    if (message.deletes_actor) lives.emplace(message.actor, deliveries_[message.number].reply);
  }
  for (const auto& [actor, state] : lives) {
    for (TurnNumber turn = state; turn != 0; turn = turns_[turn].state) {
      const PlannedMessage& message = *turns_.at(turn).message;
      if (std::exchange(committed[message.number], turn) != 0 || message.actor != actor) {
        findings_.Fail("exactly once", message.ToString(), " took effect once too often, in ", actor);
      }
      if (const TurnNumber reply = deliveries_[message.number].reply; reply != 0 && reply != turn) {
        findings_.Fail("reply", message.ToString(), " got the reply of another turn than the committed one");
      }
    }
  }
  std::vector<const PlannedMessage*> missing;
  for (const PlannedMessage& message : program_.messages()) {
    if (message.writes() && committed[message.number] == 0) missing.push_back(&message);
  }
  if (!missing.empty()) return missing;
  for (const auto& [actor, state] : lives) CheckOrder(state, committed);
  return missing;
}

// Goes from an actor's last turn to its first.
void TurnHistory::CheckOrder(TurnNumber state, const std::vector<TurnNumber>& committed) {
  const auto sent_before = [&](const PlannedMessage& a, const PlannedMessage& b) {
    if (a.cause == nullptr) {
      const std::optional<Instant> accepted = deliveries_[a.number].answered;
      return accepted.has_value() && *accepted < *deliveries_[b.number].called;
    }
    if (a.cause != b.cause) return committed[a.cause->number] < committed[b.cause->number];
    // A turn's reply has no defined place among its sends.
    return &a != a.cause->outcome && &b != b.cause->outcome && a.number < b.number;
  };
  std::map<std::string, std::vector<const PlannedMessage*>> later_by_sender;
  for (TurnNumber turn = state; turn != 0; turn = turns_[turn].state) {
    const PlannedMessage& message = *turns_[turn].message;
    if (message.is_ask()) continue;
    // A timeout does not come from the target.
    if (message.kind == PlannedMessage::Kind::kOutcome && deliveries_[message.cause->number].timed_out) continue;
    auto& later = later_by_sender[message.cause == nullptr ? "" : message.cause->actor];
    for (const PlannedMessage* other : later) {
      if (sent_before(*other, message)) findings_.Fail("order", message.ToString(), " overtook ", other->ToString());
    }
    later.push_back(&message);
  }
}

}  // namespace troupe::sim
