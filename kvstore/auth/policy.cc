#include "kvstore/auth/policy.h"

#include <algorithm>
#include <utility>

#include "kvstore/auth/token.h"

namespace troupe {
namespace {

bool StartsWithAny(std::string_view text, const std::vector<std::string>& prefixes) {
  return std::ranges::any_of(prefixes, [text](const std::string& prefix) { return text.starts_with(prefix); });
}

bool CoversName(std::string_view name, char separator, const std::vector<std::string>& prefixes) {
  return std::ranges::any_of(prefixes, [name, separator](const std::string& prefix) {
    return name.starts_with(prefix) ||
           (prefix.size() == name.size() + 1 && prefix.back() == separator && prefix.starts_with(name));
  });
}

}  // namespace

bool Permissions::CanRead(std::string_view key) const { return admin || StartsWithAny(key, read); }
bool Permissions::CanWrite(std::string_view key) const { return admin || StartsWithAny(key, write); }
bool Permissions::CanCall(std::string_view actor) const { return admin || StartsWithAny(actor, call); }
bool Permissions::CanManage(std::string_view actor) const { return admin || StartsWithAny(actor, manage); }
bool Permissions::CanPublish(std::string_view topic) const { return admin || CoversName(topic, '.', publish); }
bool Permissions::CanUsePool(std::string_view name) const { return admin || CoversName(name, '.', pool); }
bool Permissions::CanHost(std::string_view type) const { return admin || CoversName(type, ':', host); }

bool Permissions::CanSubscribe(std::string_view pattern) const {
  if (admin) return true;
  const size_t wildcard = pattern.find_first_of("*#");
  if (wildcard == std::string_view::npos) return CoversName(pattern, '.', subscribe);
  return StartsWithAny(pattern.substr(0, wildcard), subscribe);
}

bool EtcdRights::HasRole(std::string_view role) const { return std::ranges::find(roles, role) != roles.end(); }

AuthPolicy::AuthPolicy(std::vector<AuthUser> users, const std::vector<HashedToken>& tokens, bool etcd_auth_enabled)
    : etcd_auth_enabled_(etcd_auth_enabled) {
  for (AuthUser& user : users) {
    const auto shared = std::make_shared<const AuthUser>(std::move(user));
    users_[shared->name] = shared;
    if (const std::optional<StoredPassword>& password = shared->etcd.password) {
      tokens_[password->token_id] = {password->token_hash,
                                     {.user = shared, .token_id = password->token_id, .from_password = true}};
    }
  }
  AuthUser admin;
  admin.name = kAdminUser;
  admin.permissions.admin = true;
  users_[kAdminUser] = std::make_shared<const AuthUser>(std::move(admin));
  for (const HashedToken& token : tokens) {
    std::shared_ptr<const AuthUser> user = FindUser(token.user);
    if (user == nullptr || token.user == kAdminUser) continue;
    tokens_[token.id] = {token.hash, {std::move(user), token.id, token.expires, token.lifetime}};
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
