// A node's certificate, key and CA bundle, for all its listeners and dialers, or those of one client port. TLS itself
// is OpenSSL's.
//
// Read next: tls_stream.h for a connection, tls_credentials.h for the checks on the files, and remote_peer.h.
#ifndef TROUPE_CLUSTER_TLS_TLS_CONTEXT_H_
#define TROUPE_CLUSTER_TLS_TLS_CONTEXT_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "actor/base/log_limit.h"
#include "actor/base/mutex.h"
#include "cluster/tls/tls_mode.h"

namespace troupe {

class TlsCredentials;
class TlsStream;
struct NodeTlsFiles;

struct TlsOptions {
  // Paths of PEM files. Intermediates follow the certificate in its file. `ca` may also hold revocation lists.
  std::string certificate, key, ca;
  // The certificate must be for this node.
  std::string node_name = {};
  TlsMode mode = TlsMode::kRequired;

  // For one client port: the prefix of its flags, such as "--http-tls". Its certificate may be from any issuer and for
  // any name, so such a context must never serve or dial a peer. `ca` then verifies only clients, and may be empty for
  // none.
  std::string port_flags = {};
  // Whether `ca` is the port's own. Otherwise it is that of --tls-ca.
  bool own_ca = false;

  bool is_for_client_port() const { return !port_flags.empty(); }
};

struct TlsState {
  absl::Time certificate_expires;  // the earliest in its chain
  absl::Time ca_expires;           // the root that the chain leads to; see TlsCredentials for a client port
  // The total validity of those two.
  absl::Duration certificate_lifetime = absl::InfiniteDuration();
  absl::Duration ca_lifetime = absl::InfiniteDuration();
  // Why the files on disk are not the ones in use; OK if they are.
  absl::Status reload_error;
  uint64_t reloads = 0;
  uint64_t failed_handshakes = 0;
};

// Thread-safe.
class TlsContext : public std::enable_shared_from_this<TlsContext> {
 public:
  // What a server selects by ALPN. kHttp1OrHttp2 prefers HTTP/1.1, which gRPC clients do not offer.
  enum class Protocol { kHttp2, kHttp1, kHttp1OrHttp2 };

  // An error names the file, what is wrong with it, and the remedy.
  static absl::StatusOr<std::shared_ptr<TlsContext>> Load(TlsOptions options);

  // Reads the files again. If they have changed and are valid together, new connections use them. Open connections go
  // on, unless the other side's certificate is now revoked. It may block on the disk.
  void Reload();

  TlsMode mode() const { return options_.mode; }
  const TlsOptions& options() const { return options_; }
  TlsState state() const;
  // How often the credentials have been replaced. It takes no lock.
  uint64_t reloads() const { return reloads_; }
  // The set in use. It does not change; a reload replaces it.
  std::shared_ptr<const TlsCredentials> credentials() const;

  // The server's side of a connection. A client need not present a certificate, but one that it presents must verify.
  std::unique_ptr<TlsStream> Accept(int fd, Protocol protocol) const;
  // The client's side of a connection to a node. It verifies the chain; the caller must check the node's name.
  std::unique_ptr<TlsStream> Connect(int fd) const;

  // Counts a failed handshake of an accepted connection, and logs a few of them per minute.
  void ReportFailedHandshake(const std::string& address, const absl::Status& cause);

 private:
  TlsContext(TlsOptions options, std::shared_ptr<const TlsCredentials> credentials);

  void SetReloadError(const absl::Status& error);

  const TlsOptions options_;
  Mutex reload_mutex_;  // taken before mutex_
  std::shared_ptr<const NodeTlsFiles> rejected_ TROUPE_GUARDED_BY(reload_mutex_);
  absl::Time rejected_at_ TROUPE_GUARDED_BY(reload_mutex_);

  mutable Mutex mutex_;
  std::shared_ptr<const TlsCredentials> credentials_ TROUPE_GUARDED_BY(mutex_);
  absl::Status reload_error_ TROUPE_GUARDED_BY(mutex_);
  std::atomic<uint64_t> reloads_{0};
  uint64_t failed_handshakes_ TROUPE_GUARDED_BY(mutex_) = 0;
  LogLimit failure_log_;
  absl::Time failure_log_since_ TROUPE_GUARDED_BY(mutex_) = absl::InfinitePast();
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TLS_TLS_CONTEXT_H_
