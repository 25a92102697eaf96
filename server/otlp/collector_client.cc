#include "server/otlp/collector_client.h"

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/codegen/proto_utils.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "clients/cpp/internal/connections/hosts_file.h"
#include "proto/grpc_cause.h"
#include "proto/rpc_status.h"
#include "support/text.h"
#include "support/version.h"

namespace troupe {
namespace {

using internal::v1::OtlpExportRequest;
using internal::v1::OtlpExportResponse;

constexpr char kExportMethod[] = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
constexpr std::chrono::seconds kExportTimeout(10);
// gRPC inflates a compressed reply, up to a thousandfold, before it checks the size again.
constexpr int kMaxReceiptBytes = 32 << 10;
constexpr size_t kMaxShownMessageBytes = 200;
// Shorter words, as in "x-tenant: 1", are no credentials, and removing them would garble the message.
constexpr size_t kShortestSecret = 4;

}  // namespace

absl::Status CollectorClient::ReloadFiles() {
  absl::StatusOr<OtlpFiles> files = LoadOtlpFiles(settings_);
  if (!files.ok()) return files.status();
  if (files->ca != files_.ca) channel_ = nullptr;
  files_ = *std::move(files);
  return absl::OkStatus();
}

std::shared_ptr<grpc::Channel> CollectorClient::Connect() const {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetInt(GRPC_ARG_SERVICE_CONFIG_DISABLE_RESOLUTION, 1);
  arguments.SetMaxReceiveMessageSize(kMaxReceiptBytes);
  arguments.SetUserAgentPrefix(absl::StrCat("troupe/", kProductVersion));
  const std::string& url = settings_.endpoint;
  const std::string address = url.substr(url.rfind('/') + 1);
  const std::string target = TargetInHostsFile(address, arguments).value_or("dns:///" + address);
  return grpc::CreateCustomChannel(target,
                                   url.starts_with("https://") ? grpc::SslCredentials({.pem_root_certs = files_.ca})
                                                               : grpc::InsecureChannelCredentials(),
                                   arguments);
}

absl::StatusOr<CollectorClient::Receipt> CollectorClient::Export(const OtlpExportRequest& request,
                                                                 const std::stop_token& cancel) {
  if (channel_ == nullptr) channel_ = Connect();
  grpc::CompletionQueue queue;
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() + kExportTimeout);
  for (const auto& [name, value] : files_.headers) context.AddMetadata(name, value);
  const std::stop_callback on_cancel(cancel, [&context] { context.TryCancel(); });
  OtlpExportResponse response;
  grpc::Status status;
  grpc::TemplatedGenericStub<OtlpExportRequest, OtlpExportResponse> stub(channel_);
  const auto call = stub.PrepareUnaryCall(&context, kExportMethod, request, &queue);
  call->StartCall();
  call->Finish(&response, &status, &response);
  void* tag = nullptr;
  bool ok = false;
  queue.Next(&tag, &ok);
  if (status.ok() && !ok) return absl::InternalError("the reply is not an ExportTraceServiceResponse");
  if (status.ok()) {
    return Receipt{static_cast<uint64_t>(std::max<int64_t>(response.partial_success().rejected_spans(), 0)),
                   SafeToShow(response.partial_success().error_message())};
  }
  const bool connected = channel_->GetState(/*try_to_connect=*/false) == GRPC_CHANNEL_READY;
  // A new channel resolves the name again, adds no backoff of its own, and replaces a connection that died silently.
  if (!connected || status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) channel_ = nullptr;
  absl::Status error(static_cast<absl::StatusCode>(status.error_code()),
                     SafeToShow(connected ? status.error_message() : GrpcCause(status.error_message())));
  AddDetails(status.error_details(), error);
  return error;
}

bool CollectorClient::IsRetryable(const absl::Status& status) {
  if (absl::IsResourceExhausted(status)) return RetryHintOf(status).has_value();
  return absl::IsCancelled(status) || absl::IsDeadlineExceeded(status) || absl::IsAborted(status) ||
         absl::IsOutOfRange(status) || absl::IsUnavailable(status) || absl::IsDataLoss(status);
}

// A collector may quote the credentials that it rejects, with or without a scheme such as "Bearer".
std::string CollectorClient::SafeToShow(std::string message) const {
  std::vector<std::pair<absl::string_view, absl::string_view>> secrets;
  for (const auto& [name, value] : files_.headers) {
    for (const absl::string_view word : absl::StrSplit(value, ' ')) {
      if (word.size() >= kShortestSecret) secrets.emplace_back(word, "[redacted]");
    }
  }
  absl::StrReplaceAll(secrets, &message);
  return Escaped(message.substr(0, kMaxShownMessageBytes));
}

}  // namespace troupe
