// A policy that a test sets.
//
//   FixedPolicySource source;
//   source.Set(AuthPolicy({{"alice", {.read = {"app/"}}}}, {TestTokenOf("alice", 1)}));
//   ... present TestToken(1) ...
#ifndef TROUPE_KVSTORE_AUTH_TEST_POLICY_H_
#define TROUPE_KVSTORE_AUTH_TEST_POLICY_H_

#include <memory>
#include <string>
#include <utility>

#include "actor/base/mutex.h"
#include "kvstore/auth/policy_source.h"
#include "kvstore/auth/token.h"

namespace troupe {

inline std::string TestToken(char number) { return FormatToken(std::string(kTokenRandomBytes, number)); }

inline HashedToken TestTokenOf(std::string user, char number, absl::Time expires = absl::InfiniteFuture()) {
  const std::string token = TestToken(number);
  return {std::string(*TokenIdOf(token)), HashToken(token), std::move(user), expires};
}

class FixedPolicySource final : public PolicySource {
 public:
  void Set(AuthPolicy policy) {
    MutexLock lock(mutex_);
    current_ = latest_ = std::make_shared<const AuthPolicy>(std::move(policy));
  }
  void Fail(const absl::Status& status) {
    MutexLock lock(mutex_);
    current_ = status;
  }
  absl::StatusOr<std::shared_ptr<const AuthPolicy>> Current() const override {
    MutexLock lock(mutex_);
    return current_;
  }
  std::shared_ptr<const AuthPolicy> Latest() const override {
    MutexLock lock(mutex_);
    return latest_;
  }

 private:
  mutable Mutex mutex_;
  std::shared_ptr<const AuthPolicy> latest_ TROUPE_GUARDED_BY(mutex_);  // null until Set
  absl::StatusOr<std::shared_ptr<const AuthPolicy>> current_ TROUPE_GUARDED_BY(mutex_) =
      std::make_shared<const AuthPolicy>();
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_AUTH_TEST_POLICY_H_
