// Reads a recent trace through any node of a cluster. See docs/operating/monitoring.md.
#ifndef TROUPE_CLIENTS_CPP_TRACE_CLIENT_H_
#define TROUPE_CLIENTS_CPP_TRACE_CLIENT_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clients/cpp/client_options.h"
#include "clients/cpp/fork_guard.h"
#include "troupe/tracing/v1/tracing.pb.h"

namespace troupe {

class RetryingCalls;

// Thread-safe.
class TraceClient {
 public:
  // Each endpoint is host:port; see ClientOptions for an empty list. Nothing is connected before the first call.
  explicit TraceClient(std::vector<std::string> endpoints, ClientOptions options = {});
  TraceClient(const TraceClient&) = delete;
  TraceClient& operator=(const TraceClient&) = delete;
  ~TraceClient();

  // Errors are as in tracing.proto.
  absl::StatusOr<tracing::v1::GetTraceResponse> GetTrace(const std::string& trace_id, absl::Duration timeout);

  // Fails the calls in flight with CANCELLED.
  void CancelCalls();

 private:
  const internal::ClientPtr<RetryingCalls> calls_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_TRACE_CLIENT_H_
