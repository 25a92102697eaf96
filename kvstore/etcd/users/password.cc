#include "kvstore/etcd/users/password.h"

#include <crypt.h>
#include <glog/logging.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>
#include <memory>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "kvstore/auth/auth_rows.h"
#include "kvstore/auth/password_token.h"

namespace troupe::etcd {
namespace {

// A hash is "$2a$", two digits of cost, "$", 22 characters of salt, and 31 of digest.
constexpr size_t kBcryptCostOffset = 4;
constexpr size_t kBcryptSaltOffset = 7;
constexpr size_t kBcryptSettingBytes = 29;
constexpr size_t kBcryptHashBytes = 60;
constexpr int kMinBcryptCost = 4;
constexpr size_t kBcryptSaltBytes = 16;
constexpr size_t kTokenKeyBytes = 32;

std::optional<std::string> Bcrypt(const std::string& password, const char* setting) {
  // libcrypt would stop at a zero byte, and so accept any password that begins alike.
  if (password.find('\0') != std::string::npos) return std::nullopt;
  const auto scratch = std::make_unique<crypt_data>();
  const char* hash = crypt_rn(password.substr(0, kMaxPasswordBytes).c_str(), setting, scratch.get(), sizeof *scratch);
  if (hash == nullptr) return std::nullopt;
  return hash;
}

// Only the digest counts, because implementations of bcrypt may write the same variant and salt differently.
std::string DeriveToken(const StoredPassword& stored, std::string_view bcrypt_hash) {
  return CurrentPasswordToken(stored, HmacSha256(stored.token_key, bcrypt_hash.substr(kBcryptSettingBytes)));
}

}  // namespace

bool IsUsableBcryptHash(std::string_view hash) {
  if (hash.size() != kBcryptHashBytes || hash[kBcryptSaltOffset - 1] != '$') return false;
  if (!hash.starts_with("$2a$") && !hash.starts_with("$2b$") && !hash.starts_with("$2y$")) return false;
  const char tens = hash[kBcryptCostOffset], ones = hash[kBcryptCostOffset + 1];
  if (!absl::ascii_isdigit(tens) || !absl::ascii_isdigit(ones)) return false;
  const int cost = 10 * (tens - '0') + (ones - '0');
  const auto is_base64 = [](char c) { return absl::ascii_isalnum(c) || c == '.' || c == '/'; };
  return cost >= kMinBcryptCost && cost <= kMaxBcryptCost &&
         std::ranges::all_of(hash.substr(kBcryptSaltOffset), is_base64);
}

absl::StatusOr<std::string> HashPassword(const std::string& password, const RandomBytes& random, int cost) {
  const absl::StatusOr<std::string> salt = random(kBcryptSaltBytes);
  if (!salt.ok()) return salt.status();
  std::array<char, CRYPT_GENSALT_OUTPUT_SIZE> buffer{};
  const char* setting = crypt_gensalt_rn("$2a$", cost, salt->data(), kBcryptSaltBytes, buffer.data(), buffer.size());
  std::optional<std::string> hash = setting == nullptr ? std::nullopt : Bcrypt(password, setting);
  if (!hash.has_value()) return absl::InternalError("libcrypt cannot hash the password with bcrypt; nothing was done");
  return *std::move(hash);
}

absl::StatusOr<internal::v1::PasswordVerifier> NewVerifier(std::string_view bcrypt_hash, const RandomBytes& random) {
  CHECK(IsUsableBcryptHash(bcrypt_hash));
  const absl::StatusOr<std::string> bytes = random(kTokenIdBytes + kTokenKeyBytes);
  if (!bytes.ok()) return bytes.status();
  internal::v1::PasswordVerifier verifier;
  verifier.set_bcrypt_setting(std::string(bcrypt_hash.substr(0, kBcryptSettingBytes)));
  verifier.set_token_id(absl::BytesToHexString(bytes->substr(0, kTokenIdBytes)));
  verifier.set_token_key(bytes->substr(kTokenIdBytes));
  verifier.set_token_sha256(HashToken(DeriveToken(StoredPasswordOf(verifier), bcrypt_hash)));
  return verifier;
}

bool IsHashOf(const StoredPassword& stored, std::string_view bcrypt_hash) {
  return bcrypt_hash.size() == kBcryptHashBytes && IsCurrentPasswordToken(stored, DeriveToken(stored, bcrypt_hash));
}

std::optional<std::string> HashIfRight(const StoredPassword& stored, const std::string& password) {
  std::optional<std::string> hash = Bcrypt(password, stored.bcrypt_setting.c_str());
  // An empty password never logs in, since whoever sets one means that the user has none.
  if (password.empty() || !hash.has_value() || !IsHashOf(stored, *hash)) return std::nullopt;
  return hash;
}

std::optional<std::string> TokenOfPassword(const StoredPassword& stored, const std::string& password) {
  const std::optional<std::string> hash = HashIfRight(stored, password);
  if (!hash.has_value()) return std::nullopt;
  return DeriveToken(stored, *hash);
}

const StoredPassword& DecoyPassword() {
  static const auto* const decoy =
      new StoredPassword{.bcrypt_setting = absl::StrCat("$2a$", kBcryptCost, "$",
                                                        std::string(kBcryptSettingBytes - kBcryptSaltOffset, '.')),
                         .token_key = std::string(kTokenKeyBytes, '\0'),
                         .token_id = "",
                         .token_hash = ""};
  return *decoy;
}

std::string HmacSha256(std::string_view key, std::string_view text) {
  std::array<unsigned char, kTokenHashBytes> digest{};
  CHECK(HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
             reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data(), nullptr) != nullptr);
  return {digest.begin(), digest.end()};
}

}  // namespace troupe::etcd
