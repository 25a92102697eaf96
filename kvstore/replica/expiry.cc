// How keys end: the leader finds those whose time has come, and puts that into the log. So they end on all copies at
// the same place, and no copy looks at a clock of its own.
#include <algorithm>
#include <utility>

#include "kvstore/replica/command.h"
#include "kvstore/replica/replica.h"

namespace troupe {
namespace {

// How many keys end with one entry.
constexpr size_t kMostAtOnce = 1000;
// Deduplication records outlive the retry window by several times as many milliseconds.
constexpr uint64_t kLagThatRetriesTolerate = 5000;

}  // namespace

void Replica::UpdateClock(Instant now) {
  const raft::Term led = raft_->role() == raft::Role::kLeader ? raft_->term() : raft::Term();
  host_.shard_clock->Follow(raft_->log(), applied_.clock, led, now);
}

// Release 0.2 would skip the lag whenever it takes over, and so shorten the TTLs that are pending then.
void Replica::SkipClockLagIfHarmless(Instant now) {
  const bool may_have_ttls = next_expiry_ != 0 || ending_ || applied_.point.index != raft_->log().last_index();
  if (raft_->role() != raft::Role::kLeader || may_have_ttls) return;
  ShardClock& clock = *host_.shard_clock;
  const bool may_get_retries = answered_.clients() > 0 && clock.Now(now) <= applied_.clock + AnsweredRequests::kKept;
  if (!may_get_retries || clock.Lag(now) <= kLagThatRetriesTolerate) clock.SkipLag(now);
}

void Replica::NoteExpiry(uint64_t at) {
  if (at == 0) return;
  next_expiry_ = next_expiry_ == 0 ? at : std::min(next_expiry_, at);
  ended_until_ = std::min(ended_until_, at);
}

// Called at each tick. A leader that rests wakes for the next key.
void Replica::EndKeys(Context& context) {
  if (raft_->role() != raft::Role::kLeader || next_expiry_ == 0) return;
  if (next_expiry_ > host_.shard_clock->Now(context.Now())) return;
  const bool under_way = ends_at_.second == raft_->term() && applied_.point.index < ends_at_.first;
  if (ending_ || under_way) return;
  ending_ = true;
  // What is applied while the store is read counts, too.
  const uint64_t due = std::exchange(next_expiry_, 0);
  context.RunBlocking([&states = host_.disk.states, state = state_,
                       from = ended_until_] { return states.Expiries(state, from, kMostAtOnce); },
                      [this, context, due](absl::StatusOr<std::vector<Expiry>> expiries) mutable {
                        ending_ = false;
                        // The blocking threads may have had no room; then the next tick tries again.
                        if (absl::IsResourceExhausted(expiries.status())) return NoteExpiry(due);
                        if (!expiries.ok()) return FailFor(expiries.status(), context);
                        if (!expiries->empty()) NoteExpiry(expiries->front().at);
                        const uint64_t now = host_.shard_clock->Now(context.Now());
                        std::erase_if(*expiries, [now](const Expiry& expiry) { return expiry.at > now; });
                        if (expiries->empty()) return;
                        EndRest();
                        const raft::Proposed proposed = raft_->Propose(EncodeExpired(now, *expiries));
                        if (proposed.refusal != raft::Refusal::kNone) return;
                        ends_at_ = {proposed.index, proposed.term};
                        ended_until_ = next_expiry_;
                        Work(context);
                      });
}

}  // namespace troupe
