// One version of a node's certificate, key and CA bundle, checked to work together.
#ifndef TROUPE_CLUSTER_TLS_TLS_CREDENTIALS_H_
#define TROUPE_CLUSTER_TLS_TLS_CREDENTIALS_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

struct ssl_ctx_st;
struct stack_st_X509;
struct X509_crl_st;

namespace troupe {

struct TlsOptions;

// The contents of the three PEM files.
struct NodeTlsFiles {
  static absl::StatusOr<NodeTlsFiles> Read(const TlsOptions& options);
  bool operator==(const NodeTlsFiles&) const = default;

  std::string certificate, key, ca;
};

// Immutable.
class TlsCredentials {
 public:
  struct Expiry {
    absl::Time expires = absl::InfiniteFuture();
    absl::Duration lifetime = absl::InfiniteDuration();
  };

  // Applies the checks that peers will apply, so that a mistake shows on the node that has it.
  static absl::StatusOr<std::shared_ptr<const TlsCredentials>> Parse(NodeTlsFiles files, const TlsOptions& options);

  const NodeTlsFiles& files() const { return files_; }
  // For both servers and clients. A server's SSL object must have its ALPN protocol, a C string, as its app data.
  ssl_ctx_st* ssl_context() const { return ssl_context_.get(); }
  // The certificate of the chain that expires first, and the chain's root. For a client port: its own certificate,
  // and the last of its own CAs to expire, which is never if it has none.
  Expiry certificate() const { return certificate_; }
  Expiry ca() const { return ca_; }
  // Whether a revocation list in the CA file names one of these certificates, which may be null for none.
  bool RevokesAny(const stack_st_X509* chain) const;

 private:
  NodeTlsFiles files_;
  std::shared_ptr<ssl_ctx_st> ssl_context_;
  std::vector<std::shared_ptr<X509_crl_st>> revocation_lists_;
  Expiry certificate_;
  Expiry ca_;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TLS_TLS_CREDENTIALS_H_
