#include "server/runtime/tls_monitor.h"

#include <chrono>
#include <utility>

#include "absl/time/clock.h"
#include "server/runtime/tls_findings.h"

namespace troupe {
namespace {

constexpr std::chrono::seconds kReloadInterval(1);

}  // namespace

TlsMonitor::TlsMonitor(const NodeConfig& config, std::shared_ptr<TlsContext> tls)
    : node_(config.name), mode_warning_(TlsModeWarning(config)), tls_(std::move(tls)) {
  if (tls_ != nullptr) thread_ = std::thread([this] { Run(); });
}

TlsMonitor::~TlsMonitor() {
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
  }
  stop_requested_.NotifyAll();
  if (thread_.joinable()) thread_.join();
}

void TlsMonitor::ReportTo(Health& health) {
  const MutexLock lock(mutex_);
  health_ = &health;
  if (mode_warning_.has_value()) health.Warn("TLS mode", *mode_warning_);
  if (tls_ != nullptr) ReportFindings();
}

void TlsMonitor::Run() {
  const MutexLock lock(mutex_);
  while (!stop_requested_.WaitFor(mutex_, kReloadInterval, [this]() TROUPE_REQUIRES(mutex_) { return stopping_; })) {
    {
      const MutexUnlock unlock(mutex_);
      tls_->Reload();
    }
    ReportFindings();
  }
}

void TlsMonitor::ReportFindings() {
  for (const auto& [subject, level, text] : AssessTls(tls_->state(), node_, absl::Now())) {
    switch (level) {
      case TlsFinding::Level::kFine:
        health_->EndWarning(subject, text.summary);
        health_->End(subject, text.summary);
        break;
      case TlsFinding::Level::kWarning:
        health_->End(subject, "the expired " + subject + " was replaced");
        health_->Warn(subject, text);
        break;
      case TlsFinding::Level::kProblem:
        health_->EndWarning(subject, "the " + subject + " was not replaced in time");
        // The time matters only for problems that end by themselves.
        health_->Report(Instant(), subject, text);
        break;
    }
  }
}

}  // namespace troupe
