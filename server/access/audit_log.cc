#include "server/access/audit_log.h"

#include <glog/logging.h>

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "kvstore/auth/token.h"

namespace troupe {
namespace {

constexpr size_t kMaxAuditFieldBytes = 512;
constexpr absl::Duration kSuppressedReportInterval = absl::Seconds(10);

// A caller may paste a token where a name belongs. Its ID stays.
std::string WithoutSecrets(std::string text) {
  constexpr std::string_view kPrefix = "troupe_";
  constexpr size_t kIdDigits = 2 * kTokenIdBytes;
  for (size_t at = text.find(kPrefix); at != std::string::npos; at = text.find(kPrefix, at + 1)) {
    const size_t id = at + kPrefix.size();
    if (!IsTokenId(std::string_view(text).substr(id, kIdDigits))) continue;
    const size_t end = std::min(text.find_first_not_of("_0123456789abcdef", id), text.size());
    text.replace(id + kIdDigits, end - id - kIdDigits, "_***");
  }
  return text;
}

void AppendField(std::string& line, const char* name, std::string_view value) {
  if (value.empty()) return;
  absl::StrAppend(&line, " ", name, "=\"",
                  absl::CEscape(WithoutSecrets(std::string(value.substr(0, kMaxAuditFieldBytes)))),
                  value.size() > kMaxAuditFieldBytes ? "...\"" : "\"");
}

std::string AuditLine(const char* kind, const AuditEvent& event) {
  std::string line = absl::StrCat("audit ", kind, ":");
  AppendField(line, "user", event.user);
  AppendField(line, "token_id", event.token_id);
  AppendField(line, "from", event.address);
  AppendField(line, "operation", event.operation);
  AppendField(line, "request", event.request);
  absl::StrAppend(&line, " outcome=", absl::StatusCodeToString(event.outcome.code()));
  AppendField(line, "reason", std::string(event.outcome.message()));
  return line;
}

}  // namespace

void AuditLog::ToLog(const std::string& line) { LOG(WARNING) << line; }

void AuditLog::RecordDenial(const AuditEvent& event) {
  Record(denials_, absl::IsUnauthenticated(event.outcome) ? &Counts::unauthenticated : &Counts::permission_denied,
         event);
}

void AuditLog::Record(RateLimit& limit, uint64_t Counts::*counter, const AuditEvent& event) {
  {
    MutexLock lock(mutex_);
    ++(counts_.*counter);
    const absl::Time now = now_();
    // The wall clock may step back.
    const double seconds = std::max(absl::ToDoubleSeconds(now - std::exchange(limit.refilled, now)), 0.0);
    limit.tokens = std::min(limit.tokens + seconds * limit.per_second, limit.burst);
    if (limit.tokens < 1) {
      ++limit.unreported;
      ++counts_.suppressed;
      return;
    }
    --limit.tokens;
  }
  sink_(AuditLine(limit.kind, event));
}

void AuditLog::Flush() {
  std::string counts;
  {
    MutexLock lock(mutex_);
    const absl::Time now = now_();
    if (absl::AbsDuration(now - reported_) < kSuppressedReportInterval) return;
    for (RateLimit* limit : {&actions_, &transfers_, &denials_}) {
      if (limit->unreported > 0) absl::StrAppend(&counts, " ", limit->kind, "=", std::exchange(limit->unreported, 0));
    }
    if (counts.empty()) return;
    reported_ = now;
  }
  sink_("audit suppressed:" + counts);
}

AuditLog::Counts AuditLog::counts() const {
  MutexLock lock(mutex_);
  return counts_;
}

}  // namespace troupe
