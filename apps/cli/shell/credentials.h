// Explains a failed authentication, and keeps tokens out of messages.
#ifndef TROUPE_APPS_CLI_SHELL_CREDENTIALS_H_
#define TROUPE_APPS_CLI_SHELL_CREDENTIALS_H_

#include <string>
#include <string_view>

#include "clients/cpp/tls_files.h"

namespace troupe {

// What to do about UNAUTHENTICATED from a node. Empty if the node's own message says it.
std::string_view AuthenticationRemedy(const Credentials& credentials);

// Replaces the secret of everything that looks like a token.
std::string RedactTokens(std::string_view text);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_SHELL_CREDENTIALS_H_
