#include "cluster/tls/revocation_check.h"

#include <glog/logging.h>

#include <vector>

#include "cluster/tls/tls_context.h"
#include "cluster/tls/tls_credentials.h"
#include "support/openssl.h"
#include "support/pem.h"

namespace troupe {

RevocationCheck::RevocationCheck(const TlsContext& context) : context_(context.shared_from_this()) {}

void RevocationCheck::SetChain(stack_st_X509* chain) {
  MutexLock lock(mutex_);
  chain_.reset(X509_chain_up_ref(chain), OpenSslFree());
  CheckChain();
}

void RevocationCheck::SetPresentedChain(std::string_view pem) {
  absl::StatusOr<std::vector<pem::Certificate>> parsed = pem::ParseCertificates(pem);
  if (!parsed.ok()) return;  // without a certificate, the other side is not accepted as a node
  const OpenSslPtr<STACK_OF(X509)> presented(sk_X509_new_null());
  for (pem::Certificate& each : *parsed) CHECK_GT(sk_X509_push(presented.get(), each.release()), 0);
  // The other side need not send an intermediate that the CA file has, so the chain is built again.
  const std::shared_ptr<const TlsCredentials> credentials = context_->credentials();
  const OpenSslPtr<X509_STORE_CTX> verifier(X509_STORE_CTX_new());
  CHECK_EQ(X509_STORE_CTX_init(verifier.get(), SSL_CTX_get_cert_store(credentials->ssl_context()),
                               sk_X509_value(presented.get(), 0), presented.get()),
           1);
  // This fails if the CA has left the file since the handshake.
  const bool built = X509_verify_cert(verifier.get()) == 1;
  ERR_clear_error();
  SetChain(built ? X509_STORE_CTX_get0_chain(verifier.get()) : presented.get());
}

absl::Status RevocationCheck::Check() {
  if (checked_reloads_ != context_->reloads()) {
    MutexLock lock(mutex_);
    CheckChain();
  }
  return revoked_ ? absl::PermissionDeniedError(kCertificateRevoked) : absl::OkStatus();
}

void RevocationCheck::CheckChain() {
  // The count is read first, so that a reload in between leads to another check.
  const uint64_t reloads = context_->reloads();
  if (context_->credentials()->RevokesAny(chain_.get())) revoked_ = true;
  checked_reloads_ = reloads;
}

}  // namespace troupe
