#include "clients/cpp/internal/calls/unary_call.h"

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/impl/codegen/proto_utils.h>

#include <utility>

namespace troupe {

grpc::Status CallUnaryMethod(std::shared_ptr<grpc::Channel> channel, const std::string& method,
                             grpc::ClientContext& context, const google::protobuf::Message& request,
                             google::protobuf::Message& response) {
  grpc::TemplatedGenericStub<google::protobuf::Message, google::protobuf::Message> stub(std::move(channel));
  grpc::CompletionQueue queue;
  grpc::Status status;
  const auto call = stub.PrepareUnaryCall(&context, method, request, &queue);
  call->StartCall();
  call->Finish(&response, &status, &status);
  void* tag = nullptr;
  bool parsed = false;
  queue.Next(&tag, &parsed);
  return status.ok() && !parsed ? grpc::Status(grpc::StatusCode::INTERNAL, "the response is malformed") : status;
}

}  // namespace troupe
