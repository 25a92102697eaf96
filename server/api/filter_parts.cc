#include "server/api/filter_parts.h"

#include <glog/logging.h>
#include <openssl/evp.h>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "durable/actors/actor_limits.h"
#include "proto/call_status.h"

namespace troupe {

absl::Status Need(const FilterContext& context, AccessKind kind, const std::string& target) {
  return context.access.Check(context.principal, context.operation, {kind, target});
}

absl::Status NeedForCall(const FilterContext& context, AccessKind kind, const std::string& target) {
  absl::Status status = Need(context, kind, target);
  if (status.ok()) return status;
  return WithCallError(status, actor::v1::CallError::DENIED, actor::v1::CallError::NOT_DELIVERED);
}

absl::Status NeedForStream(const FilterContext& context, AccessKind kind, const std::string& target) {
  // Far more than any service accepts.
  constexpr size_t kMaxLastingAccesses = 1024;
  if (context.lasting->size() == kMaxLastingAccesses) {
    return absl::InvalidArgumentError("this stream declares too many names; open several streams");
  }
  absl::Status status = NeedForCall(context, kind, target);
  if (status.ok()) context.lasting->push_back({kind, target});
  return status;
}

std::string ScopedDigest(const Principal& principal, const std::string& id) {
  static const EVP_MD* const sha256 = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  const std::string scope = id + principal.user->name;
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned int size = 0;
  CHECK_EQ(EVP_Digest(scope.data(), scope.size(), digest, &size, sha256, nullptr), 1);
  return {reinterpret_cast<const char*>(digest), size};
}

void ScopeIdempotencyKey(const Principal& principal, std::string& key) {
  if (key.empty() || key.size() > kMaxIdempotencyKeyBytes) return;  // the service rejects a long one
  key = absl::WebSafeBase64Escape(ScopedDigest(principal, absl::StrCat(key.size(), ":", key)));
}

}  // namespace troupe
