#include "server/rpc/response_headers.h"

#include <array>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "server/rpc/rpc_wire.h"

namespace troupe {
namespace {

// The fields of one HEADERS frame. They point into this object until nghttp2 has copied them.
class HeaderFields {
 public:
  void AddHead(HttpStatus http_status, const ClusterNames& cluster) {
    http_status_ = absl::StrCat(static_cast<int>(http_status));
    Add(":status", http_status_, NGHTTP2_NV_FLAG_NONE);
    Add("content-type", "application/grpc", NGHTTP2_NV_FLAG_NO_COPY_VALUE);
    Add("grpc-accept-encoding", "identity,gzip", NGHTTP2_NV_FLAG_NO_COPY_VALUE);
    if (!cluster.id.empty()) Add("troupe-cluster", cluster.id, NGHTTP2_NV_FLAG_NONE);
    if (!cluster.origin.empty()) Add("troupe-replaces", cluster.origin, NGHTTP2_NV_FLAG_NONE);
    if (http_status == HttpStatus::kMethodNotAllowed) Add("allow", "POST", NGHTTP2_NV_FLAG_NO_COPY_VALUE);
  }

  void AddStatus(const absl::Status& status) {
    code_ = absl::StrCat(status.raw_code());
    message_ = WriteStatusMessage(status);
    details_ = WriteStatusDetails(status);
    Add("grpc-status", code_, NGHTTP2_NV_FLAG_NONE);
    if (!message_.empty()) Add("grpc-message", message_, NGHTTP2_NV_FLAG_NONE);
    if (!details_.empty()) Add("grpc-status-details-bin", details_, NGHTTP2_NV_FLAG_NONE);
    // A client's library reports a broken connection with the same code.
    if (absl::IsUnavailable(status)) Add("troupe-origin", "node", NGHTTP2_NV_FLAG_NO_COPY_VALUE);
  }

  const nghttp2_nv* data() const { return fields_.data(); }
  size_t size() const { return size_; }

 private:
  // `name` must be a literal.
  void Add(std::string_view name, std::string_view value, uint8_t flags) {
    fields_.at(size_++) = {reinterpret_cast<uint8_t*>(const_cast<char*>(name.data())),
                           reinterpret_cast<uint8_t*>(const_cast<char*>(value.data())), name.size(), value.size(),
                           static_cast<uint8_t>(flags | NGHTTP2_NV_FLAG_NO_COPY_NAME)};
  }

  std::array<nghttp2_nv, 10> fields_{};
  size_t size_ = 0;
  std::string http_status_;
  std::string code_;
  std::string message_;
  std::string details_;
};

}  // namespace

void SubmitHeaders(nghttp2_session* session, int32_t stream, const ClusterNames& cluster,
                   const nghttp2_data_provider& messages) {
  HeaderFields fields;
  fields.AddHead(HttpStatus::kOk, cluster);
  nghttp2_submit_response(session, stream, fields.data(), fields.size(), &messages);
}

void SubmitTrailers(nghttp2_session* session, int32_t stream, const absl::Status& status) {
  HeaderFields fields;
  fields.AddStatus(status);
  nghttp2_submit_trailer(session, stream, fields.data(), fields.size());
}

void SubmitTrailersOnly(nghttp2_session* session, int32_t stream, const ClusterNames& cluster, HttpStatus http_status,
                        const absl::Status& status) {
  HeaderFields fields;
  fields.AddHead(http_status, cluster);
  fields.AddStatus(status);
  nghttp2_submit_response(session, stream, fields.data(), fields.size(), nullptr);
}

}  // namespace troupe
