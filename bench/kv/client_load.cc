#include "bench/kv/client_load.h"

#include <algorithm>
#include <deque>
#include <thread>
#include <utility>

namespace troupe {
namespace {

constexpr absl::Duration kTimeout = absl::Seconds(30);
constexpr size_t kBatchesPerFillRound = 8;
constexpr std::chrono::milliseconds kPacingInterval(1), kStopCheckInterval(100);

using Ends = std::vector<absl::StatusOr<KvApi::Written>>;

absl::Status FailureIn(const absl::StatusOr<Ends>& ends) {
  if (!ends.ok()) return ends.status();
  for (const auto& end : *ends) {
    if (!end.ok()) return end.status();
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status BulkWrite::Run(Client& client, const std::atomic<bool>& stop) const {
  std::deque<Future<Ends>> batches;
  for (size_t next = 0; next < count || !batches.empty(); batches.pop_front()) {
    if (stop) return absl::CancelledError("interrupted");
    while (next < count && batches.size() < in_flight) {
      std::vector<KvApi::Write> writes;
      while (next < count && writes.size() < per_batch) writes.push_back(write_of(next++));
      batches.push_back(client.WriteEach(std::move(writes), kTimeout));
    }
    if (absl::Status failure = FailureIn(std::move(batches.front()).Wait()); !failure.ok()) return failure;
  }
  return absl::OkStatus();
}

absl::Status ClientLoad::Fill(const BenchKeys& keys) {
  const size_t per_round = kBatchesPerFillRound * keys.PerFillRequest();
  absl::Status status;
  for (size_t first = keys.begin; first < keys.end && status.ok(); first += per_round) {
    const auto write_of = [&](size_t i) { return KvApi::Write{keys.key_of(first + i), Value(keys.value_bytes)}; };
    const BulkWrite round{std::min(per_round, keys.end - first), keys.PerFillRequest(), kBatchesPerFillRound, write_of};
    status = round.Run(client_, stop_);
  }
  return status;
}

void ClientLoad::BeginRun(CallKind call, int callers, const BenchKeys& keys) {
  Start(CallsOf(call, callers, keys), callers);
}

void ClientLoad::Start(BeginCall begin, int callers) {
  begin_ = std::move(begin);
  ReleasableMutexLock lock(mutex_);
  result_ = LoadResult();
  repeating_ = callers > 0;
  begun_ = last_ = SteadyNow();
  under_way_ = callers;
  lock.Unlock();
  for (int i = 0; i < callers; ++i) begin_({this, SteadyNow(), static_cast<size_t>(i)});
}

void ClientLoad::End(TimedCall call, const absl::Status& status) {
  ReleasableMutexLock lock(mutex_);
  last_ = SteadyNow();
  result_.Record(last_ - call.began, status);
  if (!repeating_ || stop_) {
    if (--under_way_ == 0) ended_.NotifyAll();
    return;
  }
  lock.Unlock();
  begin_({this, SteadyNow(), call.caller});
}

LoadResult ClientLoad::EndRun() {
  MutexLock lock(mutex_);
  repeating_ = false;
  ended_.Wait(mutex_, [this]() TROUPE_REQUIRES(mutex_) { return under_way_ == 0; });
  result_.seconds = SecondsBetween(begun_, last_);
  return std::move(result_);
}

LoadResult ClientLoad::Run(CallKind call, int callers, absl::Duration duration, const BenchKeys& keys) {
  if (call == CallKind::kListOfKeys) {
    return RunBlocking(duration, stop_, /*max_failures=*/UINT64_MAX, [&] {
      const std::string prefix = DrawListPrefix(keys, random_);
      const auto page = client_.List({.prefix = prefix, .page_size = kListedKeys, .page_token = ""}, kTimeout);
      return page.ok() ? CheckListed(page->entries.size()) : page.status();
    });
  }
  return RunClosedLoop(CallsOf(call, callers, keys), callers, duration);
}

LoadResult ClientLoad::RunClosedLoop(BeginCall begin, int callers, absl::Duration duration) {
  Start(std::move(begin), callers);
  const SteadyTime end = SteadyAfter(duration);
  while (!stop_ && SteadyNow() < end) std::this_thread::sleep_until(std::min(end, SteadyNow() + kStopCheckInterval));
  return EndRun();
}

LoadResult ClientLoad::RunOpenLoop(BeginCall begin, double per_second, absl::Duration duration,
                                   const std::atomic<bool>& done) {
  Start(std::move(begin), /*callers=*/0);
  const SteadyTime start = SteadyNow();
  int64_t sent = 0;
  for (SteadyTime tick = start; !done && !stop_ && absl::FromChrono(tick - start) < duration; tick += kPacingInterval) {
    std::this_thread::sleep_until(tick);
    for (const auto due = static_cast<int64_t>(per_second * SecondsBetween(start, tick)); sent <= due; ++sent) {
      ReleasableMutexLock lock(mutex_);
      ++under_way_;
      lock.Unlock();
      begin_({this, tick});
    }
  }
  return EndRun();
}

absl::Status ClientLoad::Set(const std::string& key) { return client_.Set(key, Value(), {}, kTimeout).Wait().status(); }

ClientLoad::BeginCall ClientLoad::CallsOf(CallKind kind, int callers, const BenchKeys& keys) {
  if (!IsSwap(kind)) return [=, this](TimedCall call) { Send(kind, keys, call); };
  std::vector<SwappedKeys> swapped(callers);
  for (SwappedKeys& own : swapped) own = NewSwappedKeys(kind, shards_);
  return [this, swapped = std::move(swapped)](TimedCall call) mutable { Swap(swapped[call.caller], call); };
}

void ClientLoad::Swap(SwappedKeys& keys, TimedCall end) {
  ReleasableMutexLock lock(mutex_);
  const std::span<SwappedKey> drawn = DrawSwappedKeys(keys, random_);
  Txn txn;
  for (const SwappedKey& each : drawn) txn.If(Txn::Version(each.key) == each.version).Then(Txn::Put(each.key, Value()));
  lock.Unlock();
  client_.Commit(txn, kTimeout).Then([drawn, end](const absl::StatusOr<Txn::Result>& result) {
    const absl::Status status = result.ok() ? CheckSwapped(result->succeeded) : result.status();
    for (size_t i = 0; status.ok() && i < drawn.size(); ++i) drawn[i].version = result->results.at(i).version;
    end.End(status);
  });
}

void ClientLoad::Send(CallKind kind, const BenchKeys& keys, TimedCall end) {
  ReleasableMutexLock lock(mutex_);
  switch (kind) {
    case CallKind::kGet: {
      const std::string key = keys.Draw(random_);
      lock.Unlock();
      return client_.Get(key, kTimeout).Then(end);
    }
    case CallKind::kMostlyGet: {
      const std::string key = DrawPopularKey(random_);
      const bool reads = random_.Below(100) < 95;
      const std::string value = Value();
      lock.Unlock();
      if (reads) return client_.Get(key, kTimeout).Then(end);
      return client_.Set(key, value, {}, kTimeout).Then(end);
    }
    case CallKind::kWriteBatch: {
      std::vector<KvApi::Write> writes;
      for (int i = 0; i < kBatchKeys; ++i) writes.push_back({keys.Draw(random_), Value(keys.value_bytes)});
      lock.Unlock();
      return client_.WriteEach(std::move(writes), kTimeout).Then([end](const absl::StatusOr<Ends>& ends) {
        end.End(FailureIn(ends));
      });
    }
    case CallKind::kHotTransfer: {
      const uint64_t from = random_.Below(kHotKeys), to = (from + 1 + random_.Below(kHotKeys - 1)) % kHotKeys;
      lock.Unlock();
      Txn txn;
      txn.Then(Txn::Increment(NumberedKey("hot:", from), -1), Txn::Increment(NumberedKey("hot:", to), 1));
      return client_.Commit(txn, kTimeout).Then(end);
    }
    default:
      break;
  }
  const std::string key = keys.Draw(random_), value = Value(keys.value_bytes);
  lock.Unlock();
  client_.Set(key, value, {}, kTimeout).Then(end);
}

}  // namespace troupe
