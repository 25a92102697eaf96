// Revokes the token of an etcd password while the password stays (kvstore/etcd/users/password.h).
//
// The cluster cannot compute a new token's hash, since it knows neither the password nor its token. So the stored hash
// remains that of the password's first token. A revocation only chooses a new ID. The token with that ID is the first
// token under a mask, which is derived from the ID and the user's secret key, so no older token reveals it.
#ifndef TROUPE_KVSTORE_AUTH_PASSWORD_TOKEN_H_
#define TROUPE_KVSTORE_AUTH_PASSWORD_TOKEN_H_

#include <string>
#include <string_view>

#include "kvstore/auth/policy.h"

namespace troupe {

// The token that a login gives now. `secret` is that of the password's first token.
std::string CurrentPasswordToken(const StoredPassword& stored, std::string_view secret);
// Compares in constant time.
bool IsCurrentPasswordToken(const StoredPassword& stored, std::string_view token);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_AUTH_PASSWORD_TOKEN_H_
