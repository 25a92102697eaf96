// A node's certificate, key and CA bundle, for all its listeners and dialers. TLS itself is OpenSSL's.
//
// Read next: remote_peer.h.
#ifndef TROUPE_CLUSTER_TLS_TLS_CONTEXT_H_
#define TROUPE_CLUSTER_TLS_TLS_CONTEXT_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "cluster/tls/tls_mode.h"

namespace troupe {

struct TlsOptions {
  // Paths of PEM files. Intermediates follow the certificate in its file.
  std::string certificate, key, ca;
  // The certificate must be for this node.
  std::string node_name;
  TlsMode mode = TlsMode::kRequired;
};

struct TlsState {
  absl::Time certificate_expires;  // the earliest in its chain
  absl::Time ca_expires;           // of the CA certificate that the chain leads to
  // Why the files on disk are not the ones in use; OK if they are.
  absl::Status reload_error;
  uint64_t reloads = 0;
  uint64_t failed_handshakes = 0;
};

// Thread-safe.
class TlsContext {
 public:
  // An error names the file, what is wrong with it, and the remedy.
  static absl::StatusOr<std::shared_ptr<TlsContext>> Load(TlsOptions options);

  // Reads the files again. If they have changed and are valid together, new connections use them. Open connections go
  // on. It may block on the disk.
  void Reload();

  TlsMode mode() const;
  TlsState state() const;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TLS_TLS_CONTEXT_H_
