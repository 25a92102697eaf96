// Keeps checking the other side of one connection against the revocation lists in a context's CA file. A connection can
// last for months, so a check during the handshake alone would leave the holder of a leaked key connected.
#ifndef TROUPE_CLUSTER_TLS_REVOCATION_CHECK_H_
#define TROUPE_CLUSTER_TLS_REVOCATION_CHECK_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string_view>

#include "absl/status/status.h"
#include "actor/base/mutex.h"

struct stack_st_X509;

namespace troupe {

class TlsContext;

inline constexpr char kCertificateRevoked[] = "its certificate is revoked by a list in this node's --tls-ca";

// Thread-safe.
class RevocationCheck {
 public:
  explicit RevocationCheck(const TlsContext& context);

  // Sets the other side's chain, which has been verified. Until then, nothing counts as revoked.
  void SetChain(stack_st_X509* chain);
  // The same for a connection that gRPC has verified, which tells only the certificates that the other side has sent.
  void SetPresentedChain(std::string_view pem);

  // kPermissionDenied once a certificate of the chain has been on a list. It takes no lock unless the files have been
  // reloaded since the last call.
  absl::Status Check();

 private:
  void CheckChain() TROUPE_REQUIRES(mutex_);

  const std::shared_ptr<const TlsContext> context_;
  Mutex mutex_;
  std::shared_ptr<stack_st_X509> chain_ TROUPE_GUARDED_BY(mutex_);
  std::atomic<uint64_t> checked_reloads_{0};  // the context's count of reloads when the chain was last checked
  std::atomic<bool> revoked_{false};
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TLS_REVOCATION_CHECK_H_
