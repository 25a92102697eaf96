// A blocking unary call of a method for which the client links no generated stub.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_UNARY_CALL_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_UNARY_CALL_H_

#include <google/protobuf/message.h>
#include <grpcpp/grpcpp.h>

#include <memory>
#include <string>

namespace troupe {

// Makes one attempt, which ends at the deadline of `context`. `method` has the form /package.Service/Method.
grpc::Status CallUnaryMethod(std::shared_ptr<grpc::Channel> channel, const std::string& method,
                             grpc::ClientContext& context, const google::protobuf::Message& request,
                             google::protobuf::Message& response);

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_UNARY_CALL_H_
