// Makes single OTLP/gRPC calls to the collector.
#ifndef TROUPE_SERVER_OTLP_COLLECTOR_CLIENT_H_
#define TROUPE_SERVER_OTLP_COLLECTOR_CLIENT_H_

#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "server/otlp/otlp_files.h"
#include "troupe/internal/v1/otlp.pb.h"

namespace grpc {
class Channel;
}

namespace troupe {

// Not thread-safe.
class CollectorClient {
 public:
  struct Receipt {
    uint64_t rejected_spans = 0;
    std::string message;  // why, or a warning about spans that were accepted
  };

  CollectorClient(OtlpSettings settings, OtlpFiles files) : settings_(std::move(settings)), files_(std::move(files)) {}

  // Keeps the previous content if the files have become invalid.
  absl::Status ReloadFiles();

  // Blocks for at most 10 s. The collector's messages, also in errors, are escaped, short, and free of header values.
  absl::StatusOr<Receipt> Export(const internal::v1::OtlpExportRequest& request, const std::stop_token& cancel);

  // Whether OTLP allows sending the same spans again after this error.
  static bool IsRetryable(const absl::Status& status);

 private:
  std::shared_ptr<grpc::Channel> Connect() const;
  std::string SafeToShow(std::string message) const;

  const OtlpSettings settings_;
  OtlpFiles files_;
  std::shared_ptr<grpc::Channel> channel_;  // null until the next call
};

}  // namespace troupe

#endif  // TROUPE_SERVER_OTLP_COLLECTOR_CLIENT_H_
