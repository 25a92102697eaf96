#include "server/rpc/request_head.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "server/rpc/rpc_call.h"
#include "server/rpc/rpc_wire.h"

namespace troupe {
namespace {

// HTTP/2 adds this to the size of each header (RFC 9113, section 6.5.2).
constexpr size_t kHeaderOverhead = 32;
// Version 00 has 55 bytes, and later ones may add fields.
constexpr size_t kMaxTraceparentBytes = 256;
// 32 entries of the greatest length.
constexpr size_t kMaxTracestateHeaderBytes = 32 * 514;
// An ID has 32.
constexpr size_t kMaxClusterIdBytes = 64;

// Accepts a suffix such as "+proto" and parameters, but not "application/grpc-web".
bool IsGrpcContentType(std::string_view value) {
  const std::string_view type = value.substr(0, value.find_first_of("+; "));
  return absl::EqualsIgnoreCase({type.data(), type.size()}, "application/grpc");
}

}  // namespace

void RequestHead::Add(std::string_view name, std::string_view value) {
  bytes_ += name.size() + value.size() + kHeaderOverhead;
  if (name == ":path") {
    path_ = value;
  } else if (name == ":method") {
    post_ = value == "POST";
  } else if (name == "content-type") {
    grpc_content_ = IsGrpcContentType(value);
  } else if (name == "token" && IsEtcdPath(path_)) {
    if (token_.empty()) token_ = value;  // etcd takes the first value of each
  } else if (name == "authorization") {
    if (authorization_.empty() || !IsEtcdPath(path_)) authorization_ = value;
  } else if (name == "troupe-cluster") {
    cluster_ = value.substr(0, kMaxClusterIdBytes);
  } else if (name == "hasleader") {
    requires_leader_ = value == "true";
  } else if (name == "traceparent") {
    traceparent_ = value.size() <= kMaxTraceparentBytes ? value : "";
  } else if (name == "tracestate" && tracestate_.size() + value.size() <= kMaxTracestateHeaderBytes) {
    tracestate_.append(tracestate_.empty() ? "" : ",").append(value);
  } else if (name == "grpc-encoding") {
    gzip_ = value == "gzip";
  } else if (name == "grpc-timeout") {
    timeout_ = ReadTimeout(value).value_or(timeout_);
  }
}

const std::string& RequestHead::authorization() const { return ChooseCredential(token_, authorization_); }

std::optional<RequestHead::Rejection> RequestHead::Check(size_t max_bytes) const {
  if (bytes_ > max_bytes) {
    return Rejection{HttpStatus::kOk, absl::ResourceExhaustedError(absl::StrCat(
                                          "the metadata has ", bytes_, " bytes, and may have at most ", max_bytes))};
  }
  if (!post_) {
    return Rejection{HttpStatus::kMethodNotAllowed,
                     absl::InternalError("this port serves gRPC, which needs POST; HTTP is on the --http port")};
  }
  if (!grpc_content_) {
    return Rejection{HttpStatus::kUnsupportedMediaType,
                     absl::InternalError("this port serves gRPC, which needs the content type application/grpc")};
  }
  return std::nullopt;
}

}  // namespace troupe
