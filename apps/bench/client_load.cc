#include "apps/bench/client_load.h"

#include <chrono>
#include <cmath>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "actor/base/mutex.h"
#include "actor/base/random.h"
#include "kvstore/client/client.h"

namespace troupe {
namespace {

constexpr uint64_t kKeys = 100'000;
constexpr uint64_t kMillion = 1'000'000;
constexpr size_t kValueBytes = 100;
constexpr absl::Duration kTimeout = absl::Seconds(30);

// Draws 0 most often, then 1, and so on, as YCSB does. Source: Gray et al., Quickly Generating Billion-Record Synthetic
// Databases, SIGMOD 1994, section 3.2.
class Zipf {
 public:
  explicit Zipf(uint64_t numbers) : numbers_(static_cast<double>(numbers)) {
    double zeta = 0;
    for (uint64_t i = 1; i <= numbers; ++i) zeta += std::pow(1 / static_cast<double>(i), kTheta);
    zeta_ = zeta;
    const double zeta_2 = 1 + std::pow(0.5, kTheta);
    eta_ = (1 - std::pow(2 / numbers_, 1 - kTheta)) / (1 - zeta_2 / zeta);
  }

  uint64_t Draw(Random& random) const {
    const double u = static_cast<double>(random.Below(1 << 30)) / (1 << 30);
    if (u * zeta_ < 1) return 0;
    if (u * zeta_ < 1 + std::pow(0.5, kTheta)) return 1;
    return static_cast<uint64_t>((numbers_ - 1) * std::pow(eta_ * u - eta_ + 1, 1 / (1 - kTheta)));
  }

 private:
  static constexpr double kTheta = 0.99;
  const double numbers_;
  double zeta_ = 0, eta_ = 0;
};

std::string BenchKey(uint64_t number) { return absl::StrFormat("bench:%010d", number); }
std::string BigKey(uint64_t number) { return absl::StrFormat("big:%07d", number); }

}  // namespace

class ClientLoad::Impl {
 public:
  Impl(const std::vector<std::string>& endpoints, const std::atomic<bool>& stop, const ClientOptions& options)
      : stop_(stop), client_(endpoints, options) {
    for (size_t i = 0; i < (1 << 16); ++i) values_.push_back(static_cast<char>(random_.Below(256)));
  }

  absl::Status Fill(uint64_t keys, std::string (*key_of)(uint64_t)) {
    for (uint64_t next = 0; next < keys && !stop_;) {
      std::vector<Future<Ends>> batches;
      for (int i = 0; i < 8 && next < keys; ++i) {
        std::vector<KvApi::Write> writes;
        for (; writes.size() < 1000 && next < keys; ++next) writes.push_back({key_of(next), Value()});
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
    for (int i = 0; i < callers; ++i) Next();
  }

  LoadResult EndRun() {
    MutexLock lock(mutex_);
    running_ = false;
    ended_.Wait(mutex_, [this]() TROUPE_REQUIRES(mutex_) { return under_way_ == 0; });
    result_.seconds = std::chrono::duration<double>(last_ - begun_).count();
    return std::move(result_);
  }

  LoadResult List(int calls) {
    LoadResult result;
    const SteadyTime begun = std::chrono::steady_clock::now();
    for (int i = 0; i < calls && !stop_; ++i) {
      const SteadyTime begin = std::chrono::steady_clock::now();
      const std::string prefix = BigKey(random_.Below(kMillion)).substr(0, 9);  // a hundred keys begin with it
      Take(begin, client_.List({.prefix = prefix, .page_size = 20, .page_token = ""}, kTimeout).status(), result);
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

  std::string Value() { return values_.substr(random_.Below(values_.size() - kValueBytes), kValueBytes); }
  std::string Key() { return BenchKey(random_.Below(kKeys)); }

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
        // The few keys that are asked for most must not lie side by side.
        const std::string key = BigKey(zipf_.Draw(random_) * 7919 % kMillion);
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

  void End(SteadyTime begin, const absl::Status& status) {
    {
      MutexLock lock(mutex_);
      last_ = std::chrono::steady_clock::now();
      Take(begin, status, result_);
      if (!running_ || stop_) {
        if (--under_way_ == 0) ended_.NotifyAll();
        return;
      }
    }
    Next();
  }

  const std::atomic<bool>& stop_;
  const Zipf zipf_{kMillion};
  Mutex mutex_;
  CondVar ended_;
  Random random_{1};
  std::string values_;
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

absl::Status ClientLoad::FillKeys() { return impl_->Fill(kKeys, BenchKey); }
absl::Status ClientLoad::FillMillionKeys() { return impl_->Fill(kMillion, BigKey); }
absl::Status ClientLoad::Set(const std::string& key) { return impl_->Set(key); }
void ClientLoad::BeginRun(ClientCall call, int callers) { impl_->BeginRun(call, callers); }
LoadResult ClientLoad::EndRun() { return impl_->EndRun(); }

LoadResult ClientLoad::Run(ClientCall call, int callers, absl::Duration duration) {
  constexpr absl::Duration kTimeOfOneList = absl::Milliseconds(10);
  if (call == ClientCall::kList) return impl_->List(std::max(10, static_cast<int>(duration / kTimeOfOneList)));
  impl_->BeginRun(call, callers);
  absl::SleepFor(duration);
  return impl_->EndRun();
}

}  // namespace troupe
