// How a client secures its connections, and who it is. See docs/operating/security.md.
#ifndef TROUPE_CLIENTS_CPP_CLIENT_OPTIONS_H_
#define TROUPE_CLIENTS_CPP_CLIENT_OPTIONS_H_

#include <string>

#include "absl/status/status.h"

namespace troupe {

// If a file or a token is given, the client uses TLS. The files are read again when they change, and all but the token
// file are in PEM format.
//
// A client that is given no endpoints takes them from TROUPE_ENDPOINT, as the CLI does, and then also takes what is not
// set here from the CLI's other variables. Any other client reads only TROUPE_TLS_CA.
struct ClientOptions {
  // The CA certificates that nodes' certificates must lead to. Empty for TROUPE_TLS_CA, or else the system's.
  std::string tls_ca;
  // A client certificate, followed by its intermediates, and its key.
  std::string tls_cert;
  std::string tls_key;
  // A bearer token, from `troupe auth token create`.
  std::string token;
  // A W3C trace context. Every call of the client becomes a child of this span. See docs/operating/monitoring.md.
  std::string traceparent = {};
  // Never connect to the addresses that nodes advertise. Without this, such an address is used once the node there has
  // shown that it belongs to the endpoints' cluster.
  bool endpoints_only = false;
  // A regular file with the token. It is used in place of `token`.
  std::string token_file = {};
  // Try the endpoints in the given order. Without this, a client starts at a random one, so that clients with the same
  // list spread over the nodes.
  bool ordered_endpoints = false;
};

// Reads the files, and says what is wrong with the options. A client with such options fails every call in this way.
absl::Status CheckClientOptions(const ClientOptions& options);

// Whether an UNAUTHENTICATED comes from failed TLS handshakes with all nodes, and not from a node's access check.
bool TlsHandshakeFailed(const absl::Status& status);

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_CLIENT_OPTIONS_H_
