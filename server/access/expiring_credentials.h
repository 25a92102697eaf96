// Warns of client certificates and tokens that are in use and expire soon.
//
// A node has no list of client certificates, and an unused token may well expire. So it goes by what callers present.
// A warning ends when the user calls from the same address with a newer credential, unless the old one then appears
// again. It also ends when the credential expires, or has been unused for kRememberFor.
#ifndef TROUPE_SERVER_ACCESS_EXPIRING_CREDENTIALS_H_
#define TROUPE_SERVER_ACCESS_EXPIRING_CREDENTIALS_H_

#include <atomic>
#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <tuple>

#include "absl/time/time.h"
#include "actor/base/mutex.h"

namespace troupe {

class Health;

// True in the last 30 days, or in the last quarter of the lifetime if that is shorter.
bool ExpiresSoon(absl::Time expires, absl::Duration lifetime, absl::Time now);

// Thread-safe.
class ExpiringCredentials {
 public:
  // Long enough for a daily job.
  static constexpr absl::Duration kRememberFor = absl::Hours(25);
  static constexpr size_t kMaxClients = 1024;

  enum class Kind { kCertificate, kToken };
  struct Use {
    Kind kind;
    std::string_view user;
    std::string_view address;
    absl::Time expires;
    absl::Duration lifetime;
  };

  // `health` must outlive all later calls.
  void ReportTo(Health& health);
  // Warns before it returns, so that a call for the status learns of its own credential.
  void Record(const Use& use, absl::Time now);
  // To be called about once a second.
  void Prune(absl::Time now);

 private:
  using Client = std::tuple<Kind, std::string, std::string>;  // with the user and the address
  struct Credential {
    enum class State { kInUse, kReplaced, kInUseBesideNewer };

    absl::Time expires;
    absl::Time last_used;
    State state = State::kInUse;
  };

  // Returns whether the warnings may have changed.
  bool Update(const Use& use, bool expires_soon, absl::Time now) TROUPE_REQUIRES(mutex_);
  void Publish() TROUPE_REQUIRES(mutex_);
  // Empty if there is nothing to warn of.
  std::string Describe(Kind kind) const TROUPE_REQUIRES(mutex_);

  std::atomic<bool> empty_ = true;  // spares most calls the lock
  Mutex mutex_;
  Health* health_ TROUPE_GUARDED_BY(mutex_) = nullptr;
  std::map<Client, Credential, std::less<>> clients_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_SERVER_ACCESS_EXPIRING_CREDENTIALS_H_
