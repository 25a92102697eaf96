// Takes in what is heard of members, this node included, and decides what follows from it.
#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "cluster/swim/swim.h"

namespace troupe::swim {
namespace {

// How far ahead a burst of joins can move `settled_at_`.
constexpr Duration kMaxTimeToSettle = absl::Seconds(30);

}  // namespace

void Swim::Learn(Step step, const Update& heard) {
  if (refused_) return;
  if (heard.node.name == self_.name) {
    LearnOfSelf(step, heard);
    return;
  }
  const MemberRecord* record = table_.Find(heard.node.name);
  const Member* held = record == nullptr ? nullptr : &record->member;
  if (held != nullptr && !IsWithinReach(heard, held->node, held->incarnation)) {
    ++counters_.dropped;
    return;
  }
  switch (Judge(held, heard)) {
    case Ruling::kTake:
      if (heard.state == State::kSuspect) ++counters_.suspicions;
      Take(step, heard, /*is_news=*/true);
      break;
    case Ruling::kRemember:
      Take(step, heard, /*is_news=*/false);
      break;
    case Ruling::kConfirm:
      if (table_.Confirm(heard.node.name, heard.from)) queue_.Put(heard, GossipQueue::Urgency::kUrgent);
      break;
    case Ruling::kIgnore:
      if (held != nullptr && held->state == State::kAlive && heard.state == State::kAlive &&
          held->node.generation == heard.node.generation && held->node.id != heard.node.id) {
        TellConflict(step, *held, heard.node);
      }
      break;
  }
}

void Swim::LearnTable(Step step, const std::vector<Update>& table) {
  for (const Update& row : table) {
    Update heard = row;
    const MemberRecord* held = table_.Find(row.node.name);
    // A death that is heard at second hand is only a suspicion: it may be as old as the partition that has just healed.
    if ((row.state == State::kDead || row.state == State::kSuspect) && held != nullptr &&
        IsActive(held->member.state)) {
      heard.state = State::kSuspect;
      heard.from = self_.name;
    }
    Learn(step, heard);
  }
}

void Swim::LearnOfSelf(Step step, const Update& heard) {
  if (!IsWithinReach(heard, self_, incarnation_)) {
    ++counters_.dropped;
    return;
  }
  if (heard.node.id != self_.id) {
    LearnOfNamesake(step, heard);
    return;
  }
  if (heard.node.generation < self_.generation) return;
  if (heard.node.generation > self_.generation) {
    if (joining_ || step.now <= join_answers_until_) {
      // This node has just started, perhaps on a disk that was restored from a backup. The seeds find out whether the
      // later run lives, and refuse this one or say which generation is free.
      if (!joining_) StartJoin(step);
      joining_->needs_grant = true;
    } else if (IsActive(heard.state)) {
      Refuse(step, Event::Reason::kLaterRun, heard.node);
    } else {
      RaiseGeneration(step, heard.node.generation + 1);
    }
    return;
  }
  if (leaving_ || heard.incarnation < incarnation_) return;
  if (heard.state != State::kAlive) {
    AddHealth(1);
    Refute(heard.incarnation);
  } else if (heard.incarnation > incarnation_ || heard.node.address != self_.address) {
    Refute(heard.incarnation);
  }
}

// Two nodes have one name, and one of them must go: the same one, in whatever order they hear of each other.
void Swim::LearnOfNamesake(Step step, const Update& heard) {
  const bool outranks = CompareRuns(heard.node, self_) > 0;
  if (!outranks) {
    // The other node, or a member that believes it, must hear that the name is taken.
    if (IsActive(heard.state) && heard.node.generation == self_.generation) {
      queue_.Put(SelfFact(), GossipQueue::Urgency::kUrgent);
    }
    return;
  }
  // A seed let the later generation in because this node did not answer: the other has taken its place. But one that
  // had this node's address has stopped, whatever the members still believe.
  if (IsActive(heard.state) && heard.node.address != self_.address) {
    Refuse(step, Event::Reason::kNamesake, heard.node);
  } else {
    RaiseGeneration(step, heard.node.generation + 1);
  }
}

void Swim::Refute(uint64_t incarnation) {
  incarnation_ = std::min(std::max(incarnation_, incarnation) + 1, kMaxCount);
  ++counters_.refutations;
  queue_.Put(SelfFact(), GossipQueue::Urgency::kUrgent);
}

void Swim::RaiseGeneration(Step step, uint64_t generation) {
  generation = std::min(generation, kMaxCount);
  if (generation <= self_.generation) return;
  self_.generation = generation;
  step.effects.generation = generation;
  queue_.Put(SelfFact(), GossipQueue::Urgency::kUrgent);
}

void Swim::Take(Step step, const Update& heard, bool is_news) {
  const std::string& name = heard.node.name;
  std::optional<Member> before;
  if (const MemberRecord* record = table_.Find(name)) before = record->member;
  if (!before && table_.size() >= config_.max_members) {
    ++counters_.dropped;
    return;
  }
  Member after{.node = heard.node, .incarnation = heard.incarnation, .state = heard.state, .since = step.now};
  if (before && before->state == after.state && CompareRuns(before->node, after.node) == 0) after.since = before->since;
  std::optional<Suspicion> suspicion;
  if (after.state == State::kSuspect) suspicion.emplace(step.now, heard.from, config_, ActiveWithSelf(), settled_at_);

  const bool was_active = before && IsActive(before->state);
  if (!was_active && IsActive(after.state)) {
    round_.Add(name, random_);
    settled_at_ = std::min(std::max(settled_at_, step.now) + config_.probe_period, step.now + kMaxTimeToSettle);
  }
  if (was_active && !IsActive(after.state)) round_.Remove(name);
  table_.Put(after, std::move(suspicion));
  if (!is_news) return;
  bool urgent = heard.state != State::kAlive || heard.incarnation > 0;
  queue_.Put(heard, urgent ? GossipQueue::Urgency::kUrgent : GossipQueue::Urgency::kOrdinary);
  TellOfChange(step, before, after, heard.from);
}

void Swim::TellOfChange(Step step, const std::optional<Member>& before, const Member& after,
                        const std::string& accuser) {
  using Kind = Event::Kind;
  const bool same_run = before && CompareRuns(before->node, after.node) == 0;
  const bool was_active = same_run && IsActive(before->state);
  if (IsActive(after.state) && !was_active) {
    Member joined = after;
    joined.state = State::kAlive;
    Tell(step, Kind::kJoined, joined);
  }
  switch (after.state) {
    case State::kAlive:
      if (was_active && before->node.address != after.node.address) Tell(step, Kind::kUpdated, after);
      if (was_active && before->state == State::kSuspect) Tell(step, Kind::kRefuted, after);
      break;
    case State::kSuspect:
      if (!was_active || before->state == State::kAlive) Tell(step, Kind::kSuspected, after, accuser);
      break;
    case State::kDead:
      Tell(step, Kind::kDied, after, accuser);
      break;
    case State::kLeft:
      Tell(step, Kind::kLeft, after);
      break;
  }
}

void Swim::TellConflict(Step step, const Member& held, const Node& rival) {
  std::erase_if(conflicts_, [&](const auto& told) { return step.now >= told.second; });
  std::tuple key(rival.name, rival.id, rival.address);
  if (conflicts_.size() >= config_.max_conflicts || conflicts_.count(key) > 0) return;
  step.effects.events.push_back(Event{.kind = Event::Kind::kConflict, .member = held, .other = rival});
  conflicts_.emplace(std::move(key), step.now + config_.conflict_again);
}

void Swim::ExpireSuspicions(Step step) {
  while (table_.FirstDeadline() <= step.now) {
    Update death = FactOf(table_.Find(table_.FirstSuspect())->member, self_.name);
    death.state = State::kDead;
    Take(step, death, /*is_news=*/true);
  }
}

Update Swim::SelfFact() const { return FactOf(*Find(self_.name), leaving_ ? self_.name : ""); }

void Swim::AddHealth(int delta) { health_ = std::clamp(health_ + delta, 0, config_.max_health); }

}  // namespace troupe::swim
