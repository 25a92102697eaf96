// The node's warning about lost or delayed spans, which appears in its log and in `troupe status`.
#ifndef TROUPE_SERVER_OTLP_EXPORT_WARNING_H_
#define TROUPE_SERVER_OTLP_EXPORT_WARNING_H_

#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "cluster/health/health.h"

namespace troupe {

// The warning changes at most every 10 s, so a collector that comes and goes cannot flood the log. Not thread-safe.
class ExportWarning {
 public:
  ExportWarning(Health& health, std::string endpoint) : health_(health), endpoint_(std::move(endpoint)) {}

  void OnFailure(const absl::Status& error);
  void OnPartialSuccess(const std::string& message);
  void OnEviction();
  void OnSuccess();
  // Ends the warning if the last export has succeeded, and nothing has gone wrong for a while.
  void EndIfRecovered();

 private:
  void Raise(Problem warning);

  Health& health_;
  const std::string endpoint_;
  std::optional<std::chrono::steady_clock::time_point> raised_;  // empty without a warning
  std::chrono::steady_clock::time_point last_trouble_;
  bool failing_ = false;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_OTLP_EXPORT_WARNING_H_
