#include "server/api/handlers.h"

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"

namespace troupe {

absl::Status UnparsableCall(const google::protobuf::MessageLite& request) {
  return Undelivered(CallError::MALFORMED, absl::StrCat("the request is not a valid ", request.GetTypeName()));
}

bool ParseOrFinish(const ApiCall& call, const std::string& bytes, google::protobuf::MessageLite& request) {
  if (request.ParseFromString(bytes)) return true;
  call.rpc->Finish(call.options.calls_actor ? UnparsableCall(request)
                                            : absl::InvalidArgumentError(
                                                  absl::StrCat("cannot parse the request as ", request.GetTypeName())));
  return false;
}

void FinishCall::Fail(const absl::Status& error) const {
  if (options_->calls_actor) return rpc_->Finish(error);
  // The services return kResourceExhausted only where a retry can succeed.
  rpc_->Finish(WithRetryHint(options_->atomic ? AsRefusal(error) : error));
}

}  // namespace troupe
