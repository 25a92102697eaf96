// The headers of a request, and whether they make it a gRPC call. Source: gRPC over HTTP2 (PROTOCOL-HTTP2.md).
#ifndef TROUPE_SERVER_RPC_REQUEST_HEAD_H_
#define TROUPE_SERVER_RPC_REQUEST_HEAD_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "server/rpc/response_headers.h"

namespace troupe {

class RequestHead {
 public:
  struct Rejection {
    HttpStatus http_status;
    absl::Status status;
  };

  void Add(std::string_view name, std::string_view value);

  // Returns nothing if the headers are those of a gRPC call and have at most `max_bytes`.
  std::optional<Rejection> Check(size_t max_bytes) const;

  const std::string& path() const { return path_; }
  const std::string& authorization() const;
  // Empty if it is too long to be valid.
  const std::string& traceparent() const { return traceparent_; }
  // The values of all such headers, separated by commas.
  const std::string& tracestate() const { return tracestate_; }
  // The ID of the cluster that the caller means; empty if any will do.
  const std::string& cluster() const { return cluster_; }
  // Infinite if the request names none.
  absl::Duration timeout() const { return timeout_; }
  // Whether the messages that are marked as compressed use gzip.
  bool gzip() const { return gzip_; }
  bool requires_leader() const { return requires_leader_; }

 private:
  size_t bytes_ = 0;
  std::string path_;
  std::string token_;  // only in a call of etcd's API
  std::string authorization_;
  std::string traceparent_;
  std::string tracestate_;
  std::string cluster_;
  absl::Duration timeout_ = absl::InfiniteDuration();
  bool post_ = false;
  bool grpc_content_ = false;
  bool gzip_ = false;
  bool requires_leader_ = false;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_REQUEST_HEAD_H_
