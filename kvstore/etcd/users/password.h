// Turns passwords into tokens.
//
// A login must write nothing, since Go's client logs in again for each stream. So a password always gives the same
// token: its secret is the HMAC-SHA-256 of the password's bcrypt hash, under a random key of the user. The cluster
// stores the bcrypt cost and salt, that key, and the token's SHA-256, but not the bcrypt hash. Thus neither a backup,
// which lacks the hash, nor the snapshot of the old etcd, which lacks the key, gives the token.
//
// Read next: password_checker.h, kvstore/auth/password_token.h.
#ifndef TROUPE_KVSTORE_ETCD_USERS_PASSWORD_H_
#define TROUPE_KVSTORE_ETCD_USERS_PASSWORD_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "kvstore/auth/policy.h"
#include "kvstore/auth/token.h"
#include "troupe/internal/v1/auth_rows.pb.h"

namespace troupe::etcd {

// bcrypt ignores any further bytes.
inline constexpr size_t kMaxPasswordBytes = 72;
// etcd's default, which takes about 60 ms.
inline constexpr int kBcryptCost = 10;
// Each step doubles the time, and anybody can make a node hash at the cost of any user.
inline constexpr int kMaxBcryptCost = 14;

// Whether this is a bcrypt hash such as "$2a$10$...", with a cost of at most kMaxBcryptCost.
bool IsUsableBcryptHash(std::string_view hash);

// Hashes a new password with a random salt. It blocks.
absl::StatusOr<std::string> HashPassword(const std::string& password, const RandomBytes& random,
                                         int cost = kBcryptCost);

// What to store for a usable hash. Each call gives another token.
absl::StatusOr<internal::v1::PasswordVerifier> NewVerifier(std::string_view bcrypt_hash, const RandomBytes& random);

// Whether the stored password was made from this bcrypt hash.
bool IsHashOf(const StoredPassword& stored, std::string_view bcrypt_hash);
// The bcrypt hash and the token, if the password is right. Both block.
std::optional<std::string> HashIfRight(const StoredPassword& stored, const std::string& password);
std::optional<std::string> TokenOfPassword(const StoredPassword& stored, const std::string& password);
// No password matches it, but checking one takes as long as for a real user.
const StoredPassword& DecoyPassword();

std::string HmacSha256(std::string_view key, std::string_view text);

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_USERS_PASSWORD_H_
