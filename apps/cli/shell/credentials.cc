#include "apps/cli/shell/credentials.h"

#include <algorithm>

namespace troupe {

std::string_view AuthenticationRemedy(const Credentials& credentials) {
  if (!credentials.token_file.empty() || !credentials.token.empty()) {
    return "an administrator can create a new token: troupe auth token create USER";
  }
  if (!credentials.tls_cert.empty()) return "";
  if (!credentials.tls_ca.empty()) return "give --tls-cert=FILE and --tls-key=FILE, or --token-file=FILE";
  return "give --tls-ca=FILE, with either --tls-cert=FILE and --tls-key=FILE or --token-file=FILE";
}

std::string RedactTokens(std::string_view text) {
  // A token is troupe_ID_SECRET. The ID is public.
  constexpr std::string_view kPrefix = "troupe_", kHex = "0123456789abcdefABCDEF";
  constexpr size_t kIdDigits = 16;
  std::string result(text);
  const auto end_of_digits = [&](size_t from) { return std::min(result.find_first_not_of(kHex, from), result.size()); };
  for (size_t at = result.find(kPrefix); at != std::string::npos; at = result.find(kPrefix, at + 1)) {
    const size_t id = at + kPrefix.size(), secret = id + kIdDigits + 1;
    if (secret >= result.size() || end_of_digits(id) != secret - 1 || result[secret - 1] != '_') continue;
    if (const size_t end = end_of_digits(secret); end > secret) result.replace(secret, end - secret, "...");
  }
  return result;
}

}  // namespace troupe
