// Bearer tokens: troupe_ID_SECRET, with 16 hexadecimal digits of public id and 64 of secret. The prefix lets secret
// scanners recognize one.
#ifndef TROUPE_KVSTORE_AUTH_TOKEN_H_
#define TROUPE_KVSTORE_AUTH_TOKEN_H_

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace troupe {

inline constexpr size_t kTokenIdBytes = 8;
inline constexpr size_t kTokenRandomBytes = kTokenIdBytes + 32;
inline constexpr size_t kTokenHashBytes = 32;

// Thread-safe.
using RandomBytes = std::function<absl::StatusOr<std::string>(size_t count)>;
// From OpenSSL's cryptographic generator.
absl::StatusOr<std::string> SecureRandomBytes(size_t count);

// `random` has kTokenRandomBytes.
std::string FormatToken(std::string_view random);
// `secret` has the bytes that follow the ID.
std::string FormatTokenWithId(const std::string& id, std::string_view secret);
// None if the token is malformed.
std::optional<std::string_view> TokenIdOf(std::string_view token);
bool IsTokenId(std::string_view id);

// SHA-256. A secret of 256 random bits cannot be guessed, so it needs neither a salt nor a slow hash.
std::string HashToken(std::string_view token);
// Compares in constant time.
bool TokenHasHash(std::string_view token, std::string_view hash);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_AUTH_TOKEN_H_
