#include "server/otlp/export_warning.h"

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

constexpr char kExportSubject[] = "span export";
constexpr std::chrono::seconds kWarningInterval(10);

const char* ExportRemedy(absl::StatusCode code) {
  switch (code) {
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kDeadlineExceeded:
      return "check that the collector runs and keeps up, and check the scheme and port of --otlp-endpoint; for "
             "https, also --otlp-ca";
    case absl::StatusCode::kUnauthenticated:
    case absl::StatusCode::kPermissionDenied:
      return "check the credentials in --otlp-headers-file";
    case absl::StatusCode::kUnimplemented:
      return "point --otlp-endpoint at an OTLP/gRPC receiver with a traces pipeline, usually on port 4317";
    case absl::StatusCode::kResourceExhausted:
      return "raise the collector's limits, or sample fewer requests";
    default:
      return "see the collector's log";
  }
}

}  // namespace

void ExportWarning::OnFailure(const absl::Status& error) {
  failing_ = true;
  Raise({.summary = absl::StrCat("cannot export spans to ", endpoint_, ": ", error.message(), " (",
                                 absl::StatusCodeToString(error.code()), ")"),
         .remedy = ExportRemedy(error.code())});
}

void ExportWarning::OnPartialSuccess(const std::string& message) {
  Raise({.summary = absl::StrCat("the collector at ", endpoint_,
                                 " objects to some spans: ", message.empty() ? "it gives no reason" : message),
         .remedy = "see the collector's log"});
}

void ExportWarning::OnEviction() {
  if (failing_) return;  // the failure is the cause
  Raise({.summary = absl::StrCat("spans are dropped: they end faster than ", endpoint_, " takes them"),
         .remedy = "sample fewer requests, in the clients or with --trace-sample-ratio"});
}

void ExportWarning::OnSuccess() { failing_ = false; }

void ExportWarning::EndIfRecovered() {
  if (!raised_ || failing_ || std::chrono::steady_clock::now() < last_trouble_ + kWarningInterval) return;
  raised_.reset();
  health_.EndWarning(kExportSubject, absl::StrCat("spans are exported to ", endpoint_, " again"));
}

void ExportWarning::Raise(Problem warning) {
  last_trouble_ = std::chrono::steady_clock::now();
  if (raised_ && last_trouble_ < *raised_ + kWarningInterval) return;
  raised_ = last_trouble_;
  health_.Warn(kExportSubject, std::move(warning));
}

}  // namespace troupe
