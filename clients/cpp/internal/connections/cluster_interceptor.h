// Names the client's cluster in every call and stream on a channel, so that a node of another cluster refuses it, and
// tells the binding which cluster has answered.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_CLUSTER_INTERCEPTOR_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_CLUSTER_INTERCEPTOR_H_

#include <grpcpp/support/client_interceptor.h>

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "clients/cpp/internal/connections/cluster_binding.h"

namespace troupe {

inline constexpr char kClusterHeader[] = "troupe-cluster";
inline constexpr char kReplacesHeader[] = "troupe-replaces";

inline ClusterBinding::Answer ClusterIn(const std::multimap<grpc::string_ref, grpc::string_ref>& metadata) {
  const auto value_of = [&](const char* name) {
    const auto found = metadata.find(name);
    return found == metadata.end() ? std::string() : std::string(found->second.data(), found->second.size());
  };
  return {value_of(kClusterHeader), value_of(kReplacesHeader)};
}

class ClusterInterceptor final : public grpc::experimental::Interceptor {
 public:
  ClusterInterceptor(std::shared_ptr<ClusterBinding> binding, std::string address)
      : binding_(std::move(binding)), address_(std::move(address)) {}

  void Intercept(grpc::experimental::InterceptorBatchMethods* batch) override {
    using Hook = grpc::experimental::InterceptionHookPoints;
    if (batch->QueryInterceptionHookPoint(Hook::PRE_SEND_INITIAL_METADATA)) {
      if (const std::string id = binding_->id(); !id.empty())
        batch->GetSendInitialMetadata()->emplace(kClusterHeader, id);
    }
    if (batch->QueryInterceptionHookPoint(Hook::POST_RECV_INITIAL_METADATA)) {
      binding_->Observe(address_, ClusterIn(*batch->GetRecvInitialMetadata()));
    }
    // A response without messages has only trailers.
    if (batch->QueryInterceptionHookPoint(Hook::POST_RECV_STATUS)) {
      binding_->Observe(address_, ClusterIn(*batch->GetRecvTrailingMetadata()));
    }
    batch->Proceed();
  }

 private:
  const std::shared_ptr<ClusterBinding> binding_;
  const std::string address_;
};

class ClusterInterceptorFactory final : public grpc::experimental::ClientInterceptorFactoryInterface {
 public:
  ClusterInterceptorFactory(std::shared_ptr<ClusterBinding> binding, std::string address)
      : binding_(std::move(binding)), address_(std::move(address)) {}

  // The call owns the result.
  grpc::experimental::Interceptor* CreateClientInterceptor(grpc::experimental::ClientRpcInfo*) override {
    return new ClusterInterceptor(binding_, address_);
  }

 private:
  const std::shared_ptr<ClusterBinding> binding_;
  const std::string address_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_CLUSTER_INTERCEPTOR_H_
