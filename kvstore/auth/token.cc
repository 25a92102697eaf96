#include "kvstore/auth/token.h"

#include <glog/logging.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include <algorithm>
#include <array>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

constexpr std::string_view kTokenPrefix = "troupe_";
constexpr size_t kIdDigits = 2 * kTokenIdBytes;
constexpr size_t kSecretDigits = 2 * (kTokenRandomBytes - kTokenIdBytes);

bool IsHex(std::string_view text, size_t digits) {
  return text.size() == digits &&
         std::ranges::all_of(text, [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'); });
}

std::string ToHex(std::string_view bytes) { return absl::BytesToHexString({bytes.data(), bytes.size()}); }

std::array<unsigned char, kTokenHashBytes> Sha256(std::string_view text) {
  // EVP_sha256() would look the algorithm up under a lock for every request.
  static const EVP_MD* const algorithm = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  std::array<unsigned char, kTokenHashBytes> digest;
  CHECK_EQ(EVP_Digest(text.data(), text.size(), digest.data(), nullptr, algorithm, nullptr), 1);
  return digest;
}

}  // namespace

absl::StatusOr<std::string> SecureRandomBytes(size_t count) {
  std::string bytes(count, '\0');
  if (RAND_bytes(reinterpret_cast<unsigned char*>(bytes.data()), static_cast<int>(count)) != 1) {
    return absl::InternalError("OpenSSL's random number generator failed; nothing was done");
  }
  return bytes;
}

std::string FormatToken(std::string_view random) {
  CHECK_EQ(random.size(), kTokenRandomBytes);
  return FormatTokenWithId(ToHex(random.substr(0, kTokenIdBytes)), random.substr(kTokenIdBytes));
}

std::string FormatTokenWithId(const std::string& id, std::string_view secret) {
  return absl::StrCat(std::string(kTokenPrefix), id, "_", ToHex(secret));
}

std::optional<std::string_view> TokenIdOf(std::string_view token) {
  if (!token.starts_with(kTokenPrefix)) return std::nullopt;
  token.remove_prefix(kTokenPrefix.size());
  const std::string_view id = token.substr(0, kIdDigits);
  token.remove_prefix(id.size());
  if (!IsTokenId(id) || !token.starts_with('_') || !IsHex(token.substr(1), kSecretDigits)) return std::nullopt;
  return id;
}

bool IsTokenId(std::string_view id) { return IsHex(id, kIdDigits); }

std::string HashToken(std::string_view token) {
  const auto digest = Sha256(token);
  return {digest.begin(), digest.end()};
}

bool TokenHasHash(std::string_view token, std::string_view hash) {
  const auto digest = Sha256(token);
  return hash.size() == digest.size() && CRYPTO_memcmp(digest.data(), hash.data(), digest.size()) == 0;
}

}  // namespace troupe
