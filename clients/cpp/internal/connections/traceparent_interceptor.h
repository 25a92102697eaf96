// Adds ClientOptions::traceparent to the metadata of every call and stream on a channel.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_TRACEPARENT_INTERCEPTOR_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_TRACEPARENT_INTERCEPTOR_H_

#include <grpcpp/support/client_interceptor.h>

#include <string>
#include <utility>

namespace troupe {

class TraceparentInterceptor final : public grpc::experimental::Interceptor {
 public:
  explicit TraceparentInterceptor(std::string traceparent) : traceparent_(std::move(traceparent)) {}

  void Intercept(grpc::experimental::InterceptorBatchMethods* batch) override {
    if (batch->QueryInterceptionHookPoint(grpc::experimental::InterceptionHookPoints::PRE_SEND_INITIAL_METADATA)) {
      batch->GetSendInitialMetadata()->emplace("traceparent", traceparent_);
    }
    batch->Proceed();
  }

 private:
  const std::string traceparent_;
};

class TraceparentInterceptorFactory final : public grpc::experimental::ClientInterceptorFactoryInterface {
 public:
  explicit TraceparentInterceptorFactory(std::string traceparent) : traceparent_(std::move(traceparent)) {}

  // The call owns the result.
  grpc::experimental::Interceptor* CreateClientInterceptor(grpc::experimental::ClientRpcInfo*) override {
    return new TraceparentInterceptor(traceparent_);
  }

 private:
  const std::string traceparent_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_TRACEPARENT_INTERCEPTOR_H_
