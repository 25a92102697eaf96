#include "clients/cpp/trace_client.h"

#include <utility>

#include "clients/cpp/unary_calls.h"
#include "troupe/tracing/v1/tracing.grpc.pb.h"

namespace troupe {

TraceClient::TraceClient(std::vector<std::string> endpoints, ClientOptions options)
    : calls_(std::make_unique<UnaryCalls>(ClientTarget(std::move(endpoints), std::move(options)))) {}

TraceClient::~TraceClient() = default;

absl::StatusOr<tracing::v1::GetTraceResponse> TraceClient::GetTrace(const std::string& trace_id,
                                                                    absl::Duration timeout) {
  tracing::v1::GetTraceRequest request;
  request.set_trace_id(trace_id);
  tracing::v1::GetTraceResponse response;
  const auto get = [&](Connection& connection, grpc::ClientContext* context) {
    return tracing::v1::TraceService::Stub(connection.channel).GetTrace(context, request, &response);
  };
  absl::Status status = calls_->AskAndSkipOlder(timeout, get);
  if (status.ok()) return response;
  if (!absl::IsUnimplemented(status)) return status;
  return absl::UnimplementedError(
      "the node runs a release without tracing; upgrade it, or use an upgraded node as endpoint");
}

void TraceClient::CancelCalls() { calls_->CancelCalls(); }

}  // namespace troupe
