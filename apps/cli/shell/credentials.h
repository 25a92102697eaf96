// Turns the TLS and token settings into ClientOptions, and keeps tokens out of messages.
#ifndef TROUPE_APPS_CLI_SHELL_CREDENTIALS_H_
#define TROUPE_APPS_CLI_SHELL_CREDENTIALS_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "clients/cpp/client_options.h"

namespace troupe {

// From flags and variables. An empty member is not set.
struct Credentials {
  std::string tls_ca, tls_cert, tls_key;
  std::string token_file;
  std::string token;  // used only without a token file
};

// Reads the token file, and checks all files.
absl::StatusOr<ClientOptions> LoadCredentials(const Credentials& credentials);

// What to do about UNAUTHENTICATED from a node. Empty if the node's own message says it.
std::string_view AuthenticationRemedy(const Credentials& credentials);

// Replaces the secret of everything that looks like a token.
std::string RedactTokens(std::string_view text);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_SHELL_CREDENTIALS_H_
