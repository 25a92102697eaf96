#include "bench/kv/client_load.h"

#include <chrono>
#include <utility>

#include "absl/time/clock.h"
#include "actor/base/mutex.h"
#include "actor/base/random.h"
#include "clients/cpp/client.h"

namespace troupe {
namespace {

constexpr absl::Duration kTimeout = absl::Seconds(30);

}  // namespace

class ClientLoad::Impl {
 public:
  Impl(const std::vector<std::string>& endpoints, const std::atomic<bool>& stop, const ClientOptions& options)
      : stop_(stop), client_(endpoints, options) {}

  absl::Status Fill(const BenchKeys& keys) {
    for (uint64_t next = keys.begin; next < keys.end && !stop_;) {
      std::vector<Future<Ends>> batches;
      for (int i = 0; i < 8 && next < keys.end; ++i) {
        std::vector<KvApi::Write> writes;
        for (; writes.size() < 1000 && next < keys.end; ++next) writes.push_back({keys.key_of(next), Value()});
        batches.push_back(client_.WriteEach(std::move(writes), kTimeout));
      }
      for (Future<Ends>& batch : batches) {
        if (absl::Status failure = FailureIn(std::move(batch).Wait()); !failure.ok()) return failure;
      }
    }
    return absl::OkStatus();
  }

  void BeginRun(ClientCall call, int callers) {
    MutexLock lock(mutex_);
    result_ = LoadResult();
    running_ = true;
    begun_ = std::chrono::steady_clock::now();
    call_ = call;
    under_way_ = callers;
    MutexUnlock unlock(mutex_);
    for (int i = 0; i < callers; ++i) {
      if (call == ClientCall::kSwap) {
        Swap(NumberedKey(UnusedPrefix(), 0), /*version=*/0);
      } else {
        Next();
      }
    }
  }

  LoadResult EndRun() {
    MutexLock lock(mutex_);
    running_ = false;
    ended_.Wait(mutex_, [this]() TROUPE_REQUIRES(mutex_) { return under_way_ == 0; });
    result_.seconds = std::chrono::duration<double>(last_ - begun_).count();
    return std::move(result_);
  }

  LoadResult List(const BenchKeys& keys, absl::Duration duration) {
    LoadResult result;
    const SteadyTime begun = std::chrono::steady_clock::now();
    const SteadyTime end = begun + absl::ToChronoNanoseconds(duration);
    for (SteadyTime begin = begun; begin < end && !stop_; begin = std::chrono::steady_clock::now()) {
      const absl::StatusOr<KvApi::ListPage> page =
          client_.List({.prefix = DrawListPrefix(keys, random_), .page_size = kListedKeys, .page_token = ""}, kTimeout);
      Take(begin, page.ok() ? CheckListed(page->entries.size()) : page.status(), result);
    }
    result.seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - begun).count();
    return result;
  }

  absl::Status Set(const std::string& key) { return client_.Set(key, Value(), {}, kTimeout).Wait().status(); }

 private:
  using Ends = std::vector<absl::StatusOr<KvApi::Written>>;

  static absl::Status FailureIn(const absl::StatusOr<Ends>& ends) {
    if (!ends.ok()) return ends.status();
    for (const auto& end : *ends) {
      if (!end.ok()) return end.status();
    }
    return absl::OkStatus();
  }

  std::string Value() { return std::string(DrawValue(random_)); }
  std::string Key() { return kPlainKeys.Draw(random_); }

  void Swap(const std::string& key, uint64_t version) {
    const SteadyTime begin = std::chrono::steady_clock::now();
    ReleasableMutexLock lock(mutex_);
    Txn txn;
    txn.If(Txn::Version(key) == version).Then(Txn::Put(key, Value()));
    lock.Unlock();
    client_.Commit(txn, kTimeout).Then([this, begin, key, version](const absl::StatusOr<Txn::Result>& result) {
      const absl::Status status = result.ok() ? CheckSwapped(result->succeeded) : result.status();
      if (Finish(begin, status)) Swap(key, status.ok() ? result->results.at(0).version : version);
    });
  }

  void Next() {
    const SteadyTime begin = std::chrono::steady_clock::now();
    const auto end = [this, begin](const auto& answer) { End(begin, answer.status()); };
    ReleasableMutexLock lock(mutex_);
    switch (call_) {
      case ClientCall::kGet: {
        const std::string key = Key();
        lock.Unlock();
        return client_.Get(key, kTimeout).Then(end);
      }
      case ClientCall::kMostlyGet: {
        const std::string key = DrawPopularKey(random_);
        const bool reads = random_.Below(100) < 95;
        const std::string value = Value();
        lock.Unlock();
        if (reads) return client_.Get(key, kTimeout).Then(end);
        return client_.Set(key, value, {}, kTimeout).Then(end);
      }
      case ClientCall::kWriteBatch: {
        std::vector<KvApi::Write> writes;
        for (int i = 0; i < kBatch; ++i) writes.push_back({Key(), Value()});
        lock.Unlock();
        return client_.WriteEach(std::move(writes), kTimeout).Then([this, begin](const absl::StatusOr<Ends>& ends) {
          End(begin, FailureIn(ends));
        });
      }
      case ClientCall::kSet:
      case ClientCall::kList:
      case ClientCall::kListTag:
      case ClientCall::kSwap:
        break;
    }
    const std::string key = Key(), value = Value();
    lock.Unlock();
    client_.Set(key, value, {}, kTimeout).Then(end);
  }

  static void Take(SteadyTime begin, const absl::Status& status, LoadResult& result) {
    if (status.ok()) {
      result.latency.Record(
          static_cast<uint64_t>((std::chrono::steady_clock::now() - begin) / std::chrono::nanoseconds(1)));
    } else if (++result.failed == 1) {
      result.first_failure = status.ToString();
    }
  }

  // Returns whether the caller makes another call.
  bool Finish(SteadyTime begin, const absl::Status& status) {
    MutexLock lock(mutex_);
    last_ = std::chrono::steady_clock::now();
    Take(begin, status, result_);
    if (running_ && !stop_) return true;
    if (--under_way_ == 0) ended_.NotifyAll();
    return false;
  }

  void End(SteadyTime begin, const absl::Status& status) {
    if (Finish(begin, status)) Next();
  }

  const std::atomic<bool>& stop_;
  Mutex mutex_;
  CondVar ended_;
  Random random_{1};
  ClientCall call_ TROUPE_GUARDED_BY(mutex_) = ClientCall::kGet;
  bool running_ TROUPE_GUARDED_BY(mutex_) = false;
  int under_way_ TROUPE_GUARDED_BY(mutex_) = 0;
  SteadyTime begun_ TROUPE_GUARDED_BY(mutex_), last_ TROUPE_GUARDED_BY(mutex_);
  LoadResult result_ TROUPE_GUARDED_BY(mutex_);
  Client client_;  // the last member: its callbacks use the others
};

ClientLoad::ClientLoad(const std::vector<std::string>& endpoints, const std::atomic<bool>& stop,
                       const ClientOptions& options)
    : impl_(std::make_unique<Impl>(endpoints, stop, options)) {}
ClientLoad::~ClientLoad() = default;

absl::Status ClientLoad::FillKeys() { return Fill(kPlainKeys); }
absl::Status ClientLoad::Fill(const BenchKeys& keys) { return impl_->Fill(keys); }
absl::Status ClientLoad::Set(const std::string& key) { return impl_->Set(key); }
void ClientLoad::BeginRun(ClientCall call, int callers) { impl_->BeginRun(call, callers); }
LoadResult ClientLoad::EndRun() { return impl_->EndRun(); }

LoadResult ClientLoad::Run(ClientCall call, int callers, absl::Duration duration) {
  if (call == ClientCall::kList) return impl_->List(kMillionKeys, duration);
  if (call == ClientCall::kListTag) return impl_->List(kTaggedKeys, duration);
  impl_->BeginRun(call, callers);
  absl::SleepFor(duration);
  return impl_->EndRun();
}

}  // namespace troupe
