// The files that ClientOptions names, read and checked.
#ifndef TROUPE_CLIENTS_CPP_TLS_FILES_H_
#define TROUPE_CLIENTS_CPP_TLS_FILES_H_

#include <string>

#include "absl/status/statusor.h"
#include "clients/cpp/client_options.h"

namespace troupe {

// A member is empty if the options do not give it.
struct TlsFiles {
  std::string ca, certificate, key;  // PEM text
  std::string token;

  bool operator==(const TlsFiles&) const = default;
};

absl::Status TlsHandshakeError(const std::string& message);

bool UsesTls(const ClientOptions& options);

// The token in the text of a token file. Errors have none of the text.
absl::StatusOr<std::string> ParseToken(const std::string& text);

// Empty is valid.
absl::Status CheckTraceparent(const std::string& traceparent);

// Also checks the token and the traceparent. Errors are INVALID_ARGUMENT, and name the file but none of its content.
absl::StatusOr<TlsFiles> LoadTlsFiles(const ClientOptions& options);

// From a program's flags and variables. An empty member is not set.
struct Credentials {
  std::string tls_ca, tls_cert, tls_key;
  std::string token_file;
  std::string token;  // used only without a token file
};

// Reads the token file, and checks all files.
absl::StatusOr<ClientOptions> LoadCredentials(const Credentials& credentials);

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_TLS_FILES_H_
