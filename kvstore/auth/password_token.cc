#include "kvstore/auth/password_token.h"

#include "absl/strings/escaping.h"
#include "kvstore/auth/token.h"

namespace troupe {
namespace {

// Applying it twice gives the secret back.
std::string MaskSecret(const StoredPassword& stored, std::string secret) {
  const std::string mask = HashToken(stored.token_key + stored.token_id);
  for (size_t i = 0; i < secret.size(); ++i) secret[i] = static_cast<char>(secret[i] ^ mask.at(i));
  return secret;
}

}  // namespace

std::string CurrentPasswordToken(const StoredPassword& stored, std::string_view secret) {
  if (stored.first_token_id.empty()) return FormatTokenWithId(stored.token_id, secret);
  return FormatTokenWithId(stored.token_id, MaskSecret(stored, std::string(secret)));
}

bool IsCurrentPasswordToken(const StoredPassword& stored, std::string_view token) {
  if (stored.first_token_id.empty()) return TokenHasHash(token, stored.token_hash);
  if (TokenIdOf(token) != stored.token_id) return false;
  const std::string secret = absl::HexStringToBytes(std::string(token.substr(token.rfind('_') + 1)));
  return TokenHasHash(FormatTokenWithId(stored.first_token_id, MaskSecret(stored, secret)), stored.token_hash);
}

}  // namespace troupe
