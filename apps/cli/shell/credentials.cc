#include "apps/cli/shell/credentials.h"

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "clients/cpp/tls_files.h"

namespace troupe {
namespace {

// More than any token, so that a larger file fails the check of the token.
constexpr std::streamsize kMaxTokenFileBytes = 8192;

// The file may be a pipe. Errors omit its path, which may be a token given by mistake.
absl::StatusOr<std::string> ReadTokenFile(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::string text(kMaxTokenFileBytes, '\0');
  file.read(text.data(), kMaxTokenFileBytes);
  if (!file.is_open() || file.bad()) {
    return absl::InvalidArgumentError(
        absl::StrCat("cannot read the token file: ", std::generic_category().message(errno),
                     "; --token-file and TROUPE_TOKEN_FILE take a path, and TROUPE_TOKEN the token itself"));
  }
  text.resize(static_cast<size_t>(file.gcount()));
  return ParseToken(text);
}

}  // namespace

absl::StatusOr<ClientOptions> LoadCredentials(const Credentials& credentials) {
  ClientOptions options = {credentials.tls_ca, credentials.tls_cert, credentials.tls_key, credentials.token};
  if (options.tls_cert.empty() != options.tls_key.empty()) {
    return absl::InvalidArgumentError("--tls-cert and --tls-key go together; give both or neither");
  }
  if (!credentials.token_file.empty() || !credentials.token.empty()) {
    absl::StatusOr<std::string> token =
        credentials.token_file.empty() ? ParseToken(credentials.token) : ReadTokenFile(credentials.token_file);
    if (!token.ok()) return token.status();
    options.token = *std::move(token);
  }
  // A pipe can be read only once.
  if (std::error_code error; std::filesystem::is_regular_file(credentials.token_file, error)) {
    options.token_file = credentials.token_file;
  }
  if (absl::Status valid = CheckClientOptions(options); !valid.ok()) return valid;
  return options;
}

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
