#include "kvstore/replica/parked_writes.h"

#include <algorithm>
#include <utility>

#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/mutants.h"
#include "kvstore/replica/replica_errors.h"

namespace troupe::replica {

template <typename Predicate>
void ParkedWrites::Sift(Predicate leaves) {
  parked_rows_.clear();
  parked_prefixes_.clear();
  parked_bytes_ = 0;
  for (Parked& each : std::exchange(parked_, {})) {
    if (!each.reply.awaited() || leaves(each) || TryPass(each.request, each.reply)) {
      each.span.End();
    } else {
      Park(std::move(each));
    }
  }
}

void ParkedWrites::Add(WriteKeys&& request, Reply<Outcomes>&& reply) {
  if (Planted(ReplicaMutant::kParkedRequestsKeepOutFinish) && parked_.size() >= kMaxWaitingWrites) {
    return reply(BusyError(shard_));
  }
  if (request.Is(TxnPart::Phase::kRelease)) {
    const auto is_its_lock = [&attempt = request.part->attempt](const Parked& each) {
      return each.request.part != nullptr && each.request.part->attempt == attempt;
    };
    if (std::ranges::any_of(parked_, is_its_lock)) {
      Sift([&](Parked& each) {
        if (is_its_lock(each)) each.reply(OnlyProgress(TxnProgress::kBusy));
        return is_its_lock(each);
      });
    }
  }
  if (TryPass(request, reply)) return;
  if (parked_.size() >= kMaxWaitingWrites || parked_bytes_ + RequestBytes(request) > kMaxWaitingWriteBytes) {
    return reply(BusyError(shard_));
  }
  const TraceSpan span = tracer_ == nullptr ? TraceSpan() : tracer_->Start(request.traceparent, "txn.wait");
  Park({std::move(request), std::move(reply), span});
}

bool ParkedWrites::TryPass(WriteKeys& request, Reply<Outcomes>& reply) {
  const bool is_lock = request.Is(TxnPart::Phase::kLock);
  const Intent* const intent = request.part == nullptr ? nullptr : locks_.Find(request.part->attempt);
  if (is_lock && intent == nullptr && draining_) {
    reply(OnlyProgress(TxnProgress::kBusy));
  } else if (intent == nullptr && MustWait(request)) {
    if (!is_lock || request.part->waits || Planted(ReplicaMutant::kParallelLockWaits)) return false;
    reply(OnlyProgress(TxnProgress::kConflict));
  } else {
    std::shared_ptr<void> claim = is_lock ? Claim(request) : nullptr;
    const bool runs_intent = intent != nullptr && !request.Is(TxnPart::Phase::kRelease);
    proposals_.Add(std::move(request), std::move(reply), std::move(claim), runs_intent ? &intent->lock : nullptr);
  }
  return true;
}

bool ParkedWrites::MustWait(const WriteKeys& request) const {
  if (locks_.Blocks(request)) return true;
  const auto any = [](std::monostate) { return true; };
  return std::ranges::any_of(request.writes, [&](const WriteKey& step) {
    if (NamesAny(step, claims_->rows, any)) return true;
    if (request.part == nullptr) return false;
    const auto covers = [&step](const std::string& prefix) { return step.key.starts_with(prefix); };
    return NamesAny(step, parked_rows_, any) || std::ranges::any_of(parked_prefixes_, covers);
  });
}

void ParkedWrites::Park(Parked parked) {
  for (const WriteKey& step : parked.request.writes) {
    if (step.step.action == TxnStep::Action::kDeletePrefix) parked_prefixes_.push_back(step.key);
    parked_rows_.emplace(RowKey(step.key, step.kind), std::monostate());
  }
  parked_bytes_ += RequestBytes(parked.request);
  parked_.push_back(std::move(parked));
}

std::shared_ptr<void> ParkedWrites::Claim(const WriteKeys& lock) {
  std::vector<Rows::iterator> rows;
  rows.reserve(lock.writes.size());
  for (const WriteKey& step : lock.writes)
    rows.push_back(claims_->rows.emplace(RowKey(step.key, step.kind), std::monostate()));
  return {nullptr, [claims = claims_, rows = std::move(rows)](void*) {
            for (const Rows::iterator& row : rows) claims->rows.erase(row);
            ++claims->ended;
          }};
}

bool ParkedWrites::Wake() {
  const uint64_t changes = locks_.changes() + claims_->ended;
  if (std::exchange(woken_at_, changes) == changes || parked_.empty()) return false;
  const size_t before = parked_.size();
  Sift([](const Parked&) { return false; });
  return parked_.size() < before;
}

void ParkedWrites::RejectNearDeadline(Instant now) {
  const auto is_late = [now](const Parked& each) { return !each.reply.awaited() || IsNearDeadline(each.reply, now); };
  if (std::ranges::none_of(parked_, is_late)) return;
  Sift([&](Parked& each) {
    if (!is_late(each)) return false;
    each.span.End(LockedError(shard_));
    each.request.part != nullptr ? each.reply(OnlyProgress(TxnProgress::kBusy)) : each.reply(LockedError(shard_));
    return true;
  });
}

void ParkedWrites::RejectAll(const absl::Status& error) {
  Sift([&error](Parked& each) {
    each.span.End(error);
    each.reply(error);
    return true;
  });
}

void ParkedWrites::set_draining(bool draining) {
  draining_ = draining;
  if (draining) Sift([](const Parked&) { return false; });
}

}  // namespace troupe::replica
