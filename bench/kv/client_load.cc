#include "bench/kv/client_load.h"

#include <utility>

#include "absl/time/clock.h"

namespace troupe {
namespace {

constexpr absl::Duration kTimeout = absl::Seconds(30);

using Ends = std::vector<absl::StatusOr<KvApi::Written>>;

absl::Status FailureIn(const absl::StatusOr<Ends>& ends) {
  if (!ends.ok()) return ends.status();
  for (const auto& end : *ends) {
    if (!end.ok()) return end.status();
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status ClientLoad::Fill(const BenchKeys& keys) {
  for (uint64_t next = keys.begin; next < keys.end && !stop_;) {
    std::vector<Future<Ends>> batches;
    for (int i = 0; i < 8 && next < keys.end; ++i) {
      std::vector<KvApi::Write> writes;
      for (; writes.size() < keys.PerFillRequest() && next < keys.end; ++next) {
        writes.push_back({keys.key_of(next), Value(keys.value_bytes)});
      }
      batches.push_back(client_.WriteEach(std::move(writes), kTimeout));
    }
    for (Future<Ends>& batch : batches) {
      if (absl::Status failure = FailureIn(std::move(batch).Wait()); !failure.ok()) return failure;
    }
  }
  return absl::OkStatus();
}

void ClientLoad::BeginRun(CallKind call, int callers, const BenchKeys& keys) {
  MutexLock lock(mutex_);
  result_ = LoadResult();
  running_ = true;
  begun_ = SteadyNow();
  call_ = call;
  keys_ = keys;
  under_way_ = callers;
  MutexUnlock unlock(mutex_);
  for (int i = 0; i < callers; ++i) {
    if (IsSwap(call)) {
      Swap(NewSwappedKeys(call));
    } else {
      Next();
    }
  }
}

LoadResult ClientLoad::EndRun() {
  MutexLock lock(mutex_);
  running_ = false;
  ended_.Wait(mutex_, [this]() TROUPE_REQUIRES(mutex_) { return under_way_ == 0; });
  result_.seconds = SecondsBetween(begun_, last_);
  return std::move(result_);
}

LoadResult ClientLoad::Run(CallKind call, int callers, absl::Duration duration, const BenchKeys& keys) {
  if (call == CallKind::kList || call == CallKind::kListTag) {
    return RunBlocking(duration, stop_, /*max_failures=*/UINT64_MAX, [&] {
      const std::string prefix = DrawListPrefix(call == CallKind::kList ? kMillionKeys : kTaggedKeys, random_);
      const auto page = client_.List({.prefix = prefix, .page_size = kListedKeys, .page_token = ""}, kTimeout);
      return page.ok() ? CheckListed(page->entries.size()) : page.status();
    });
  }
  BeginRun(call, callers, keys);
  absl::SleepFor(duration);
  return EndRun();
}

absl::Status ClientLoad::Set(const std::string& key) { return client_.Set(key, Value(), {}, kTimeout).Wait().status(); }

void ClientLoad::Swap(SwappedKeys keys) {
  const SteadyTime begin = SteadyNow();
  ReleasableMutexLock lock(mutex_);
  Txn txn;
  for (const SwappedKey& each : keys) txn.If(Txn::Version(each.key) == each.version).Then(Txn::Put(each.key, Value()));
  lock.Unlock();
  client_.Commit(txn, kTimeout)
      .Then([this, begin, keys = std::move(keys)](const absl::StatusOr<Txn::Result>& result) mutable {
        const absl::Status status = result.ok() ? CheckSwapped(result->succeeded) : result.status();
        for (size_t i = 0; status.ok() && i < keys.size(); ++i) keys[i].version = result->results.at(i).version;
        if (Finish(begin, status)) Swap(std::move(keys));
      });
}

void ClientLoad::Next() {
  const SteadyTime begin = SteadyNow();
  const auto end = [this, begin](const auto& answer) { End(begin, answer.status()); };
  ReleasableMutexLock lock(mutex_);
  switch (call_) {
    case CallKind::kGet: {
      const std::string key = Key();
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
      for (int i = 0; i < kBatchKeys; ++i) writes.push_back({Key(), Value(keys_.value_bytes)});
      lock.Unlock();
      return client_.WriteEach(std::move(writes), kTimeout).Then([this, begin](const absl::StatusOr<Ends>& ends) {
        End(begin, FailureIn(ends));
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
  const std::string key = Key(), value = Value(keys_.value_bytes);
  lock.Unlock();
  client_.Set(key, value, {}, kTimeout).Then(end);
}

bool ClientLoad::Finish(SteadyTime begin, const absl::Status& status) {
  MutexLock lock(mutex_);
  last_ = SteadyNow();
  result_.Record(last_ - begin, status);
  if (running_ && !stop_) return true;
  if (--under_way_ == 0) ended_.NotifyAll();
  return false;
}

void ClientLoad::End(SteadyTime begin, const absl::Status& status) {
  if (Finish(begin, status)) Next();
}

}  // namespace troupe
