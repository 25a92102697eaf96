#include "kvstore/auth/policy.h"

#include <algorithm>
#include <utility>

#include "kvstore/auth/token.h"

namespace troupe {
namespace {

bool StartsWithAny(std::string_view text, const std::vector<std::string>& prefixes) {
  return std::ranges::any_of(prefixes, [text](const std::string& prefix) { return text.starts_with(prefix); });
}

}  // namespace

bool Permissions::CanRead(std::string_view key) const { return admin || StartsWithAny(key, read); }
bool Permissions::CanWrite(std::string_view key) const { return admin || StartsWithAny(key, write); }
bool Permissions::CanCall(std::string_view actor) const { return admin || StartsWithAny(actor, call); }

AuthPolicy::AuthPolicy(std::vector<AuthUser> users, const std::vector<HashedToken>& tokens) {
  for (AuthUser& user : users) {
    const auto shared = std::make_shared<const AuthUser>(std::move(user));
    users_[shared->name] = shared;
  }
  AuthUser admin;
  admin.name = kAdminUser;
  admin.permissions.admin = true;
  users_[kAdminUser] = std::make_shared<const AuthUser>(std::move(admin));
  for (const HashedToken& token : tokens) {
    std::shared_ptr<const AuthUser> user = FindUser(token.user);
    if (user == nullptr || token.user == kAdminUser) continue;
    tokens_[token.id] = {token.hash, {std::move(user), token.id, token.expires}};
  }
}

std::shared_ptr<const AuthUser> AuthPolicy::FindUser(std::string_view name) const {
  const auto found = users_.find(name);
  return found == users_.end() ? nullptr : found->second;
}

absl::StatusOr<TokenGrant> AuthPolicy::FindToken(std::string_view token) const {
  const std::optional<std::string_view> id = TokenIdOf(token);
  if (!id.has_value()) {
    return absl::UnauthenticatedError(
        "the token is malformed; use the whole line that `troupe auth token create` printed");
  }
  const auto found = tokens_.find(*id);
  if (found == tokens_.end() || !TokenHasHash(token, found->second.hash)) {
    return absl::UnauthenticatedError("the token is unknown, revoked or expired; ask an administrator for a new one");
  }
  return found->second.grant;
}

}  // namespace troupe
