// Records administrative actions and denials, one line each.
#ifndef TROUPE_SERVER_ACCESS_AUDIT_LOG_H_
#define TROUPE_SERVER_ACCESS_AUDIT_LOG_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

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

// Thread-safe. Each kind of event has its own rate limit, so that neither denials nor a restore can hide an action.
class AuditLog {
 public:
  using Sink = std::function<void(const std::string& line)>;
  static void ToLog(const std::string& line);

  struct Counts {
    uint64_t actions = 0;  // with data transfers
    uint64_t unauthenticated = 0;
    uint64_t permission_denied = 0;
    uint64_t suppressed = 0;  // events that were counted but not logged
  };

  AuditLog(Sink sink, std::function<absl::Time()> now) : sink_(std::move(sink)), now_(std::move(now)) {}

  void RecordAction(const AuditEvent& event) { Record(actions_, &Counts::actions, event); }
  void RecordDataTransfer(const AuditEvent& event) { Record(transfers_, &Counts::actions, event); }
  void RecordDenial(const AuditEvent& event);
  // Reports how many lines were suppressed, at most every 10 s. To be called regularly.
  void Flush();

  Counts counts() const;

 private:
  struct RateLimit {
    const char* kind;
    double per_second;
    double burst;
    double tokens = 0;
    absl::Time refilled = absl::InfinitePast();
    uint64_t unreported = 0;
  };

  void Record(RateLimit& limit, uint64_t Counts::*counter, const AuditEvent& event);

  const Sink sink_;
  const std::function<absl::Time()> now_;
  mutable Mutex mutex_;  // also for the rate limits
  RateLimit actions_{.kind = "action", .per_second = 50, .burst = 1000};
  RateLimit transfers_{.kind = "transfer", .per_second = 1, .burst = 10};
  RateLimit denials_{.kind = "denial", .per_second = 10, .burst = 100};
  absl::Time reported_ TROUPE_GUARDED_BY(mutex_) = absl::InfinitePast();
  Counts counts_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_SERVER_ACCESS_AUDIT_LOG_H_
