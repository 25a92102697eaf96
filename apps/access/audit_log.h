// Records administrative actions and denials, one line each.
#ifndef TROUPE_APPS_ACCESS_AUDIT_LOG_H_
#define TROUPE_APPS_ACCESS_AUDIT_LOG_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "actor/base/mutex.h"

namespace troupe {

// Any field may come from outside. None may hold a secret or a value.
struct AuditEvent {
  std::string_view user, token_id, address, operation;
  std::string_view request;  // a summary
  absl::Status outcome;
};

// Thread-safe. Actions and denials have separate rate limits, so that a flood of denials cannot hide an action.
class AuditLog {
 public:
  static constexpr double kLinesPerSecond = 10;
  static constexpr double kBurst = 200;

  using Sink = std::function<void(const std::string& line)>;
  static void ToLog(const std::string& line);

  struct Counts {
    uint64_t actions = 0;
    uint64_t unauthenticated = 0;
    uint64_t permission_denied = 0;
    uint64_t suppressed = 0;  // of all three, by the rate limits
  };

  AuditLog(Sink sink, std::function<absl::Time()> now) : sink_(std::move(sink)), now_(std::move(now)) {}

  void RecordAction(const AuditEvent& event);
  void RecordDenial(const AuditEvent& event);
  // Reports the lines that were suppressed since the last report. To be called regularly.
  void Flush();

  Counts counts() const;

 private:
  struct TokenBucket {
    double tokens = kBurst;
    absl::Time filled = absl::InfinitePast();
    uint64_t unreported = 0;
  };

  bool TakeToken(TokenBucket& bucket) TROUPE_REQUIRES(mutex_);

  const Sink sink_;
  const std::function<absl::Time()> now_;
  mutable Mutex mutex_;
  TokenBucket actions_ TROUPE_GUARDED_BY(mutex_);
  TokenBucket denials_ TROUPE_GUARDED_BY(mutex_);
  Counts counts_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_APPS_ACCESS_AUDIT_LOG_H_
