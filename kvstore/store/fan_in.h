// Joins the answers to concurrent requests into one value.
#ifndef TROUPE_KVSTORE_STORE_FAN_IN_H_
#define TROUPE_KVSTORE_STORE_FAN_IN_H_

#include <utility>

#include "absl/functional/any_invocable.h"
#include "actor/base/mutex.h"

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

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_FAN_IN_H_
