// Queues the headers and trailers of a gRPC response on an nghttp2 session.
#ifndef TROUPE_SERVER_RPC_RESPONSE_HEADERS_H_
#define TROUPE_SERVER_RPC_RESPONSE_HEADERS_H_

#include <nghttp2/nghttp2.h>

#include <cstdint>

#include "absl/status/status.h"
#include "server/rpc/cluster_names.h"

namespace troupe {

enum class HttpStatus : uint16_t { kOk = 200, kMethodNotAllowed = 405, kUnsupportedMediaType = 415 };

// Begins a response with messages, which SubmitTrailers ends.
void SubmitHeaders(nghttp2_session* session, int32_t stream, const ClusterNames& cluster,
                   const nghttp2_data_provider& messages);
void SubmitTrailers(nghttp2_session* session, int32_t stream, const absl::Status& status);

// A whole response without messages.
void SubmitTrailersOnly(nghttp2_session* session, int32_t stream, const ClusterNames& cluster, HttpStatus http_status,
                        const absl::Status& status);

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_RESPONSE_HEADERS_H_
