#include "server/runtime/tls_monitor.h"

#include <chrono>
#include <utility>

#include "absl/time/clock.h"

namespace troupe {
namespace {

constexpr std::chrono::seconds kReloadInterval(1);

}  // namespace

TlsMonitor::TlsMonitor(NodeConfig config, std::vector<std::shared_ptr<TlsContext>> contexts)
    : config_(std::move(config)), contexts_(std::move(contexts)) {
  // The warnings about etcd's port change when its authentication is enabled.
  if (!contexts_.empty() || !config_.etcd_listen.empty()) thread_ = std::thread([this] { Run(); });
}

TlsMonitor::~TlsMonitor() {
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
  }
  stop_requested_.NotifyAll();
  if (thread_.joinable()) thread_.join();
}

void TlsMonitor::ReportTo(Health& health, const PolicySource& policy) {
  const MutexLock lock(mutex_);
  health_ = &health;
  policy_ = &policy;
  ReportFindings();
}

void TlsMonitor::Run() {
  const MutexLock lock(mutex_);
  while (!stop_requested_.WaitFor(mutex_, kReloadInterval, [this]() TROUPE_REQUIRES(mutex_) { return stopping_; })) {
    {
      const MutexUnlock unlock(mutex_);
      for (const std::shared_ptr<TlsContext>& context : contexts_) context->Reload();
    }
    ReportFindings();
  }
}

void TlsMonitor::ReportFindings() {
  if (policy_ != nullptr) Report(AssessExposure(config_, EtcdAuthEnabled(*policy_)));
  for (const std::shared_ptr<TlsContext>& context : contexts_) {
    const TlsOptions& options = context->options();
    Report(options.is_for_client_port() ? AssessPortTls(context->state(), options.port_flags, config_.name, absl::Now())
                                        : AssessTls(context->state(), config_.name, absl::Now()));
  }
}

void TlsMonitor::Report(const std::vector<TlsFinding>& findings) {
  for (const auto& [subject, level, text] : findings) {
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
