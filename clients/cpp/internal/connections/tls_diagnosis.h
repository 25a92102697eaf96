// gRPC says little about a failed handshake, so the client repeats it with OpenSSL to learn the cause.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_TLS_DIAGNOSIS_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_TLS_DIAGNOSIS_H_

#include <optional>
#include <string>

#include "absl/time/time.h"
#include "clients/cpp/tls_files.h"

namespace troupe {

struct TlsProblem {
  std::string text;  // the cause and its remedy
  // False if the node may only be starting or stopping.
  bool certain = true;
};

// Returns none if the handshake succeeds, or the node cannot be reached by the deadline. It
// sends no request and no token.
std::optional<TlsProblem> DiagnoseTls(const std::string& address, const TlsFiles& files, absl::Time deadline);

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_TLS_DIAGNOSIS_H_
