#include "server/access/audited_call.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "server/rpc/observed_call.h"

namespace troupe {
namespace {

constexpr size_t kMaxSummarizedBytes = 64 << 10;

// The request in protobuf's text format. `path` is "/package.Service/Method".
std::string SummarizeRequest(std::string_view path, const std::string& bytes) {
  namespace pb = google::protobuf;
  if (bytes.size() > kMaxSummarizedBytes) return "(too large to show)";
  std::string name(path.substr(1));
  std::ranges::replace(name, '/', '.');
  const pb::MethodDescriptor* method = pb::DescriptorPool::generated_pool()->FindMethodByName(name);
  if (method == nullptr) return "";
  const std::unique_ptr<pb::Message> request(
      pb::MessageFactory::generated_factory()->GetPrototype(method->input_type())->New());
  if (!request->ParseFromString(bytes)) return "";
  request->DiscardUnknownFields();
  return request->ShortDebugString();
}

}  // namespace

std::shared_ptr<RpcCall> AuditedCall(std::shared_ptr<RpcCall> call, AuditLog& log, const AccessRule& rule,
                                     Principal principal, const std::string& request) {
  std::string summary = rule.audit == AccessRule::Audit::kAction ? SummarizeRequest(rule.operation, request) : "";
  auto record = [&log, &rule, principal = std::move(principal),
                 summary = std::move(summary)](const absl::Status& outcome) {
    const AuditEvent event{.user = principal.user->name,
                           .token_id = principal.token_id,
                           .address = principal.address,
                           .operation = rule.operation,
                           .request = summary,
                           .outcome = outcome};
    rule.audit == AccessRule::Audit::kDataTransfer ? log.RecordDataTransfer(event) : log.RecordAction(event);
  };
  return std::make_shared<ObservedCall>(std::move(call), std::move(record));
}

}  // namespace troupe
