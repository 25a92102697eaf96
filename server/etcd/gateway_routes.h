// The gateway's paths, and the JSON of their requests and responses.
#ifndef TROUPE_SERVER_ETCD_GATEWAY_ROUTES_H_
#define TROUPE_SERVER_ETCD_GATEWAY_ROUTES_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "server/http/http_server.h"

namespace troupe::etcd {

struct GatewayRoute {
  enum class Kind {
    kUnary,
    kLogin,  // unary, and open to anyone
    kBatch,  // a stream that ends after its replies, which are sent together, so that watches cannot crowd it out
    kWatch,  // a stream that goes on
    kQueue,  // unary, and may wait for any time
    kServerStream,  // has one request, and may wait for its first response
    // These two have no RPC.
    kProbe,
    kVersion,
  };

  std::string_view path;
  const char* rpc;
  Kind kind = Kind::kUnary;

  bool streams() const { return takes_many() || goes_on(); }
  bool takes_many() const { return kind == Kind::kBatch || kind == Kind::kWatch; }
  bool goes_on() const { return kind == Kind::kWatch || kind == Kind::kServerStream; }
  bool waits() const { return kind == Kind::kQueue || kind == Kind::kServerStream; }
  bool uses_get() const { return kind == Kind::kProbe || kind == Kind::kVersion; }

  // The serialized requests in a body; at least one.
  absl::StatusOr<std::vector<std::string>> ParseRequests(const std::string& body) const;
  // A line of JSON.
  absl::StatusOr<std::string> PrintResponse(const std::string& serialized) const;
  // The body is also the last line of a stream that fails after it has begun.
  HttpAnswer Failure(const absl::Status& status) const;
};

// Replaces the prefix /v3beta/ of older clients by /v3/.
std::string CanonicalGatewayPath(std::string_view path);
// Null if there is none.
const GatewayRoute* FindGatewayRoute(std::string_view path);

// The token that a request carries, in any of its headers; empty if it has none.
std::string GatewayCredential(const HttpRequest& request);

HttpAnswer GatewaySuccess(std::string json);
HttpAnswer GatewayFailure(const absl::Status& status);
HttpAnswer GatewayVersion();

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_GATEWAY_ROUTES_H_
