#include "kvstore/service/list_token.h"

#include "absl/strings/escaping.h"
#include "troupe/internal/v1/peer.pb.h"

namespace troupe {

std::string MakePageToken(const std::string& prefix, const ScanRange& range, const std::string& after) {
  internal::v1::ListPageToken token;
  token.set_prefix(prefix);
  token.set_after(after);
  token.set_from_key(range.from);
  token.set_to_key(range.to);
  token.set_reverse(range.reverse);
  return absl::WebSafeBase64Escape(token.SerializeAsString());
}

absl::StatusOr<std::string> KeyOfPageToken(const std::string& text, const std::string& prefix, const ScanRange& range) {
  std::string bytes;
  internal::v1::ListPageToken token;
  if (!absl::WebSafeBase64Unescape(text, &bytes) || !token.ParseFromString(bytes) || token.after().empty()) {
    return absl::InvalidArgumentError("page_token was not issued by this cluster; start again without one");
  }
  if (token.prefix() != prefix || ScanRange{token.from_key(), token.to_key(), token.reverse()} != range) {
    return absl::InvalidArgumentError(
        "page_token belongs to a listing with another prefix or range; begin without one");
  }
  return token.after();
}

}  // namespace troupe
