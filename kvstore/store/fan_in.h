// Joins the answers to concurrent requests into one value.
#ifndef TROUPE_KVSTORE_STORE_FAN_IN_H_
#define TROUPE_KVSTORE_STORE_FAN_IN_H_

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "actor/message/future.h"

namespace troupe {

// The requests' callbacks share it. When the last of them lets go, `done` gets the value. Thread-safe.
template <typename T>
class FanIn {
 public:
  FanIn(T value, absl::AnyInvocable<void(T)> done) : value_(std::move(value)), done_(std::move(done)) {}
  FanIn(const FanIn&) = delete;
  FanIn& operator=(const FanIn&) = delete;
  ~FanIn() { done_(std::move(value_)); }

  template <typename F>
  void Update(F update) {
    MutexLock lock(mutex_);
    update(value_);
  }

 private:
  Mutex mutex_;
  T value_ TROUPE_GUARDED_BY(mutex_);
  absl::AnyInvocable<void(T)> done_;
};

// The outcomes of all the futures, in their order. Each must have a deadline.
template <typename R>
Future<std::vector<absl::StatusOr<R>>> AllOf(std::vector<Future<R>> futures) {
  using All = std::vector<absl::StatusOr<R>>;
  auto [all, reply] = MakeFuture<All>();
  const auto joined = std::make_shared<FanIn<All>>(
      All(futures.size()), [reply = std::move(reply)](All outcomes) mutable { reply(std::move(outcomes)); });
  for (size_t i = 0; i < futures.size(); ++i) {
    std::move(futures[i]).Then([mine = joined, i](absl::StatusOr<R> outcome) mutable {
      std::exchange(mine, nullptr)->Update([&](All& outcomes) { outcomes[i] = std::move(outcome); });
    });
  }
  return std::move(all);
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_FAN_IN_H_
