// The faults of a simulated run, and the violations that its checks have found.
#ifndef TROUPE_TESTS_PROGRESS_FINDINGS_H_
#define TROUPE_TESTS_PROGRESS_FINDINGS_H_

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "actor/base/time.h"
#include "actor/executor/deterministic_executor.h"

namespace troupe::sim {

class Findings {
 public:
  // A calm period begins `recovery` after the last disturbance.
  Findings(Simulator& simulator, Duration recovery) : simulator_(simulator), recovery_(recovery) {}

  Instant Now() const { return simulator_.Now(); }
  void Disturb() { calm_from_ = Now() + recovery_; }
  Instant calm_from() const { return calm_from_; }
  // `observe` looks for disturbances that nothing announces.
  void set_observer(std::function<void()> observe) { observe_ = std::move(observe); }
  bool CalmSince(Instant time) const {
    observe_();
    return time >= calm_from_;
  }

  void Note(const std::string& event) { absl::StrAppend(&events_, " ", Stamp(), " ", event, ";"); }
  // Keeps the first violation of each check.
  template <typename... Parts>
  void Fail(const char* check, const Parts&... parts) {
    if (!violations_.contains(check)) violations_[check] = absl::StrCat("[", check, "] ", Stamp(), " ", parts...);
  }

  absl::Status status() const {
    if (violations_.empty()) return absl::OkStatus();
    std::string text;
    for (const auto& [check, violation] : violations_) absl::StrAppend(&text, "\n  ", violation);
    return absl::InternalError(absl::StrCat(text, "\n  events:", events_));
  }

 private:
  std::string Stamp() const { return absl::StrFormat("%.3fs", absl::ToDoubleSeconds(Now() - began_)); }

  Simulator& simulator_;
  const Duration recovery_;
  const Instant began_ = Now();
  Instant calm_from_ = Now();
  std::function<void()> observe_ = [] {};
  std::string events_;
  std::map<std::string, std::string> violations_;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_FINDINGS_H_
