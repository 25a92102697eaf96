// How a client secures its connections, and who it is. See docs/security.md.
#ifndef TROUPE_KVSTORE_CLIENT_CLIENT_OPTIONS_H_
#define TROUPE_KVSTORE_CLIENT_CLIENT_OPTIONS_H_

#include <string>

#include "absl/status/status.h"

namespace troupe {

// If any of the first four members is set, the client uses TLS. The files are in PEM format, and are read again when
// they change.
struct ClientOptions {
  // The CA certificates that nodes' certificates must lead to. Empty for the system's.
  std::string tls_ca;
  // A client certificate, followed by its intermediates, and its key.
  std::string tls_cert;
  std::string tls_key;
  // A bearer token, from `troupe auth token create`.
  std::string token;
  // A W3C trace context. Every call of the client becomes a child of this span. See docs/tracing.md.
  std::string traceparent = {};
  // Never connect to the addresses that nodes advertise. Without this, such an address is used once the node there has
  // shown that it belongs to the endpoints' cluster.
  bool endpoints_only = false;
};

// Reads the files, and says what is wrong with the options. A client with such options fails every call in this way.
absl::Status CheckClientOptions(const ClientOptions& options);

// Whether an UNAUTHENTICATED comes from failed TLS handshakes with all nodes, and not from a node's access check.
bool TlsHandshakeFailed(const absl::Status& status);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_CLIENT_CLIENT_OPTIONS_H_
