#include "server/otlp/otlp_exporter.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <random>
#include <string>
#include <utility>

#include "proto/rpc_status.h"
#include "server/otlp/collector_client.h"
#include "server/otlp/export_warning.h"
#include "server/otlp/otlp_encoding.h"

namespace troupe {
namespace {

constexpr size_t kSpansPerExport = 512;
constexpr Duration kExportInterval = absl::Milliseconds(200);
// How often the exporter looks for a full batch, which does not wait. Recording a span wakes no thread.
constexpr Duration kBatchPollInterval = absl::Milliseconds(20);
constexpr Duration kFirstExportBackoff = absl::Milliseconds(200);
constexpr Duration kMaxExportBackoff = absl::Seconds(5);
constexpr Duration kMaxThrottle = absl::Minutes(1);
constexpr std::chrono::minutes kRetryExportFor(5);

}  // namespace

OtlpExporter::OtlpExporter(const OtlpSettings& settings, OtlpFiles files, NodeIdentity node, Host host)
    : node_(std::move(node)),
      host_(host),
      collector_(std::make_unique<CollectorClient>(settings, std::move(files))),
      warning_(std::make_unique<ExportWarning>(host.health, settings.endpoint)),
      jitter_(std::random_device()()),
      thread_([this] { Run(); }) {}

OtlpExporter::~OtlpExporter() { Stop(absl::ZeroDuration()); }

void OtlpExporter::Stop(Duration timeout) {
  if (!thread_.joinable()) return;
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
    changed_.NotifyAll();
    changed_.WaitFor(mutex_, absl::ToChronoNanoseconds(timeout),
                     [this]() TROUPE_REQUIRES(mutex_) { return finished_; });
  }
  abort_.request_stop();
  thread_.join();
  const OtlpStats& stats = host_.stats;
  const uint64_t pending = host_.tracer.recorded() - stats.exported - stats.evicted - stats.rejected;
  LOG_IF(WARNING, pending > 0) << pending << " spans are lost: the collector did not take them before the node stopped";
}

void OtlpExporter::Run() {
  bool stopping = false;
  while (!abort_.stop_requested()) {
    const Tracer::Page page = host_.tracer.Read(cursor_, kSpansPerExport);
    SkipTo(page.first);
    cursor_ += page.spans.size();
    if (!page.spans.empty() && !Deliver(page.spans)) break;
    warning_->EndIfRecovered();
    if (page.spans.size() == kSpansPerExport) continue;
    if (stopping) break;
    for (Duration waited; waited < kExportInterval && !stopping; waited += kBatchPollInterval) {
      if (host_.tracer.recorded() - cursor_ >= kSpansPerExport) break;
      stopping = PauseUnlessStopping(kBatchPollInterval);
    }
  }
  const MutexLock lock(mutex_);
  finished_ = true;
  changed_.NotifyAll();
}

bool OtlpExporter::Deliver(const std::vector<SpanRecord>& spans) {
  const internal::v1::OtlpExportRequest request = EncodeOtlp(node_, spans);
  const auto give_up = std::chrono::steady_clock::now() + kRetryExportFor;
  bool last_attempt = PauseUnlessStopping(absl::ZeroDuration());
  for (Duration backoff = kFirstExportBackoff;; backoff = std::min(2 * backoff, kMaxExportBackoff)) {
    ReloadFiles();
    const absl::StatusOr<CollectorClient::Receipt> receipt = collector_->Export(request, abort_.get_token());
    if (receipt.ok()) {
      const uint64_t rejected = std::min<uint64_t>(receipt->rejected_spans, spans.size());
      host_.stats.exported += spans.size() - rejected;
      host_.stats.rejected += rejected;
      warning_->OnSuccess();
      if (rejected > 0 || !receipt->message.empty()) warning_->OnPartialSuccess(receipt->message);
      return true;
    }
    if (abort_.stop_requested()) return false;
    ++host_.stats.failed_requests;
    warning_->OnFailure(receipt.status());
    if (last_attempt) return false;
    if (!CollectorClient::IsRetryable(receipt.status()) || std::chrono::steady_clock::now() > give_up) {
      host_.stats.rejected += spans.size();
      return true;
    }
    const Duration throttle = std::min(RetryHintOf(receipt.status()).value_or(absl::ZeroDuration()), kMaxThrottle);
    last_attempt = PauseUnlessStopping(std::max(throttle, backoff * std::uniform_real_distribution(0.5, 1.0)(jitter_)));
    // The metrics show the loss during the outage, and not only after it.
    SkipTo(host_.tracer.Read(cursor_, 0).first);
  }
}

void OtlpExporter::SkipTo(uint64_t first) {
  if (first == cursor_) return;
  host_.stats.evicted += first - cursor_;
  cursor_ = first;
  warning_->OnEviction();
}

void OtlpExporter::ReloadFiles() {
  constexpr char kSubject[] = "OTLP files";
  const absl::Status loaded = collector_->ReloadFiles();
  if (loaded.ok()) {
    host_.health.EndWarning(kSubject, "the OTLP files are valid again");
    return;
  }
  host_.health.Warn(kSubject, {.summary = std::string(loaded.message()),
                               .remedy = "correct the file; until then, the node uses its previous content"});
}

bool OtlpExporter::PauseUnlessStopping(Duration time) {
  const MutexLock lock(mutex_);
  return changed_.WaitFor(mutex_, absl::ToChronoNanoseconds(time),
                          [this]() TROUPE_REQUIRES(mutex_) { return stopping_; });
}

}  // namespace troupe
