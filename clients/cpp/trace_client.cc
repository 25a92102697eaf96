#include "clients/cpp/trace_client.h"

#include <utility>

#include "clients/cpp/internal/calls/retrying_calls.h"
#include "troupe/tracing/v1/tracing.grpc.pb.h"

namespace troupe {

TraceClient::TraceClient(std::vector<std::string> endpoints, ClientOptions options)
    : calls_(std::make_unique<RetryingCalls>(ClientTarget(std::move(endpoints), std::move(options)))) {}

TraceClient::~TraceClient() = default;

absl::StatusOr<tracing::v1::GetTraceResponse> TraceClient::GetTrace(const std::string& trace_id,
                                                                    absl::Duration timeout) {
  tracing::v1::GetTraceRequest request;
  request.set_trace_id(trace_id);
  return calls_->Call(&tracing::v1::TraceService::Stub::GetTrace, request, {timeout});
}

void TraceClient::CancelCalls() { calls_->CancelCalls(); }

}  // namespace troupe
