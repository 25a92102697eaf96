#include "clients/cpp/internal/connections/node_check.h"

#include <map>
#include <string>
#include <utility>

namespace troupe {
namespace {

// gRPC has no ID for a connection. But each has an auth context of its own, also without TLS, and the C++ objects for
// it are views. So the address of a property identifies the connection for as long as one of them exists.
const char* ConnectionIdOf(const grpc::AuthContext& context) {
  const auto values = context.FindPropertyValues(GRPC_TRANSPORT_SECURITY_TYPE_PROPERTY_NAME);
  return values.empty() ? nullptr : values.front().data();
}

// Call credentials are the only hook that runs after gRPC has picked the connection and before it sends.
class ConnectionPin final : public grpc::MetadataCredentialsPlugin {
 public:
  ConnectionPin(std::shared_ptr<const grpc::AuthContext> connection, std::shared_ptr<std::atomic<bool>> refused)
      : connection_(std::move(connection)), refused_(std::move(refused)) {}

  bool IsBlocking() const override { return false; }

  grpc::Status GetMetadata(grpc::string_ref /*service_url*/, grpc::string_ref /*method_name*/,
                           const grpc::AuthContext& picked,
                           std::multimap<std::string, std::string>* /*metadata*/) override {
    const char* const id = ConnectionIdOf(picked);
    if (id != nullptr && connection_ != nullptr && id == ConnectionIdOf(*connection_)) return grpc::Status::OK;
    *refused_ = true;
    return {grpc::StatusCode::UNAVAILABLE, "the channel has reconnected"};
  }

 private:
  const std::shared_ptr<const grpc::AuthContext> connection_;
  const std::shared_ptr<std::atomic<bool>> refused_;
};

}  // namespace

bool IsExpectedNode(const kv::v1::Routes::Identity& expected, const kv::v1::Routes::Identity& actual) {
  return !expected.node_id().empty() && expected.node_id() == actual.node_id() &&
         (expected.process_id().empty() || expected.process_id() == actual.process_id());
}

kv::v1::SessionRequest RoutesRequest() {
  kv::v1::SessionRequest request;
  request.add_calls();
  return request;
}

grpc::Status FetchRoutes(const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context,
                         kv::v1::Routes& routes) {
  kv::v1::KvService::Stub stub(channel);
  const auto stream = stub.Session(context);
  stream->WriteLast(RoutesRequest(), grpc::WriteOptions());
  for (kv::v1::SessionResponse response; stream->Read(&response);) {
    if (response.has_routes()) routes = response.routes();
  }
  grpc::Status status = stream->Finish();
  // That is how a node that is waiting to join ends a session. It fails other calls with UNAVAILABLE.
  if (status.error_code() != grpc::StatusCode::FAILED_PRECONDITION) return status;
  return {grpc::StatusCode::UNAVAILABLE, status.error_message()};
}

std::shared_ptr<const std::atomic<bool>> PinToConnection(grpc::ClientContext& context,
                                                         std::shared_ptr<const grpc::AuthContext> connection) {
  auto refused = std::make_shared<std::atomic<bool>>(false);
  context.set_credentials(grpc::experimental::MetadataCredentialsFromPlugin(
      std::make_unique<ConnectionPin>(std::move(connection), refused), GRPC_SECURITY_NONE));
  return refused;
}

}  // namespace troupe
