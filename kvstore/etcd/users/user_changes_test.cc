#include "kvstore/etcd/users/user_changes.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvstore/auth/auth_changes.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/users/password.h"
#include "kvstore/etcd/users/user_import.h"

namespace troupe::etcd {
namespace {

namespace pb = ::etcdserverpb;
using testing::ElementsAre;
using testing::HasSubstr;

template <typename Message>
Message ParsedText(const std::string& text) {
  Message message;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message;
}

class UserChangesTest : public testing::Test {
 protected:
  // As in AuthService, an error discards the change.
  template <typename Request>
  absl::Status Change(const std::string& text, const std::string& keyspace = "default") {
    AuthRows after = rows_;
    absl::Status status =
        ApplyChange(ParsedText<Request>(text), {.keyspace = keyspace, .tls_required = tls_required_}, after);
    if (status.ok()) status = CheckEtcdShare(rows_, after);
    if (status.ok()) rows_ = after;
    return status;
  }

  void AddRoot(const std::string& name, const std::string& keyspace = "default") {
    ASSERT_TRUE(Change<pb::AuthUserAddRequest>("name: '" + name + "'", keyspace).ok());
    ASSERT_TRUE(Change<pb::AuthUserGrantRoleRequest>("user: '" + name + "' role: 'root'", keyspace).ok());
  }

  absl::Status ChangeNatively(const std::string& text) {
    return auth::UpdateUser(rows_, ParsedText<auth::v1::UpdateUserRequest>(text));
  }

  absl::StatusOr<auth::v1::ImportEtcdUsersResponse> Import(const std::string& text) {
    AuthRows after = rows_;
    auto response =
        ImportUsers(ParsedText<auth::v1::ImportEtcdUsersRequest>(text), tls_required_, SecureRandomBytes, after);
    if (response.ok()) rows_ = after;
    return response;
  }

  // Through the stored form, as a node loads it.
  AuthPolicy Policy() const {
    std::vector<KeyRecord> stored;
    for (const auto& [key, value] : rows_.Encode()) stored.push_back({.key = key, .record = {.value = value}});
    const AuthRows decoded = AuthRows::Decode(stored);
    EXPECT_TRUE(decoded.unreadable.empty());
    return decoded.ToPolicy();
  }

  AuthRows rows_;
  bool tls_required_ = false;
};

TEST_F(UserChangesTest, ARootCannotTouchUsersOfOtherKeyspacesOrWithNativeRoles) {
  AddRoot("root");
  AddRoot("other", "blue");
  ASSERT_TRUE(
      ChangeNatively("name: 'ops' create: true grant_roles: 'monitor' grant_keyspace { name: 'default' }").ok());
  ASSERT_TRUE(ChangeNatively("name: 'native' create: true").ok());
  for (const std::string name : {"other", "ops", "native", "admin"}) {
    SCOPED_TRACE(name);
    EXPECT_EQ(Change<pb::AuthUserAddRequest>("name: '" + name + "'"), kUserExists());
    EXPECT_EQ(Change<pb::AuthUserDeleteRequest>("name: '" + name + "'"), kUserNotFound());
    EXPECT_EQ(Change<pb::AuthUserChangePasswordRequest>("name: '" + name + "'"), kUserNotFound());
    EXPECT_EQ(Change<pb::AuthUserGrantRoleRequest>("user: '" + name + "' role: 'root'"), kUserNotFound());
    EXPECT_EQ(Change<pb::AuthUserRevokeRoleRequest>("name: '" + name + "' role: 'root'"), kUserNotFound());
  }
  EXPECT_THAT(ReadUsers(pb::AuthUserListRequest(), *Policy().FindUser("root"), rows_)->users(), ElementsAre("root"));
}

TEST_F(UserChangesTest, RolesOfTheSameNameStayInTheirKeyspaces) {
  for (const std::string keyspace : {"default", "blue"}) {
    ASSERT_TRUE(Change<pb::AuthRoleAddRequest>("name: 'app'", keyspace).ok());
    ASSERT_TRUE(
        Change<pb::AuthRoleGrantPermissionRequest>("name: 'app' perm { key: '" + keyspace + "' }", keyspace).ok());
    ASSERT_TRUE(Change<pb::AuthUserAddRequest>("name: '" + keyspace + "'", keyspace).ok());
    ASSERT_TRUE(Change<pb::AuthUserGrantRoleRequest>("user: '" + keyspace + "' role: 'app'", keyspace).ok());
  }
  EXPECT_EQ(Policy().FindUser("blue")->etcd.readable.Find("default"), nullptr);
  ASSERT_TRUE(auth::DeleteRole(rows_, "default/app").ok());
  EXPECT_TRUE(Policy().FindUser("default")->etcd.roles.empty());
  EXPECT_NE(Policy().FindUser("blue")->etcd.readable.Find("blue"), nullptr);
  EXPECT_EQ(Policy().FindUser("blue")->etcd.writable.Find("blue"), nullptr);
}

TEST_F(UserChangesTest, AUserLeavesItsRolesBehindWithItsKeyspace) {
  AddRoot("mover", "blue");
  ASSERT_TRUE(ChangeNatively("name: 'mover' revoke_keyspace { name: 'blue' } grant_keyspace { name: 'green' }").ok());
  EXPECT_FALSE(Policy().FindUser("mover")->IsKeyspaceRoot());
  ASSERT_TRUE(ChangeNatively("name: 'mover' revoke_keyspace { name: 'green' }").ok());
  ASSERT_NE(Policy().FindUser("mover"), nullptr);
  ASSERT_TRUE(ChangeNatively("name: 'mover' grant_keyspace { name: 'blue' }").ok());
  EXPECT_TRUE(Policy().FindUser("mover")->IsLimitedToRanges());
}

TEST_F(UserChangesTest, AUserWithAPasswordGetsNoNativeRole) {
  AddRoot("root");
  *rows_.users["root"].mutable_etcd()->mutable_password() =
      NewVerifier(HashPassword("pw", SecureRandomBytes, 4).value(), SecureRandomBytes).value();
  EXPECT_TRUE(absl::IsFailedPrecondition(ChangeNatively("name: 'root' grant_roles: 'admin'")));
}

TEST_F(UserChangesTest, TheCallerOfAChangeIsCheckedAgainstTheCurrentRows) {
  AddRoot("root");
  AddRoot("second");
  EXPECT_EQ(CheckCallerIsRoot("", "", "default", rows_), absl::OkStatus());
  ASSERT_TRUE(Change<pb::AuthEnableRequest>("").ok());
  EXPECT_EQ(CheckCallerIsRoot("", "", "default", rows_), kUserNameEmpty());
  EXPECT_EQ(CheckCallerIsRoot("admin", "", "default", rows_), absl::OkStatus());
  EXPECT_EQ(CheckCallerIsRoot("second", "", "default", rows_), absl::OkStatus());
  EXPECT_EQ(CheckCallerIsRoot("second", "", "blue", rows_), kPermissionDenied());
  EXPECT_EQ(CheckCallerIsRoot("second", "revoked", "default", rows_), kInvalidAuthToken());
  ASSERT_TRUE(Change<pb::AuthUserRevokeRoleRequest>("name: 'second' role: 'root'").ok());
  EXPECT_EQ(CheckCallerIsRoot("second", "", "default", rows_), kPermissionDenied());
}

TEST_F(UserChangesTest, OnlyTheDefaultKeyspaceSwitchesAuthentication) {
  EXPECT_EQ(Change<pb::AuthEnableRequest>(""), kRootUserMissing());
  AddRoot("root");
  EXPECT_EQ(Change<pb::AuthEnableRequest>("", "blue"), kPermissionDenied());
  ASSERT_TRUE(Change<pb::AuthEnableRequest>("").ok());
  EXPECT_EQ(Change<pb::AuthDisableRequest>("", "blue"), kPermissionDenied());
  EXPECT_EQ(Change<pb::AuthUserDeleteRequest>("name: 'root'"), kInvalidAuthManagement());
  tls_required_ = true;
  EXPECT_TRUE(absl::IsFailedPrecondition(Change<pb::AuthDisableRequest>("")));
  EXPECT_TRUE(Policy().etcd_auth_enabled());
}

TEST_F(UserChangesTest, RangesAreLimitedForARoleAndForAllRolesOfAUser) {
  const auto grant = [this](const std::string& role, const std::string& key) {
    return Change<pb::AuthRoleGrantPermissionRequest>(absl::StrCat("name: '", role, "' perm { key: '", key, "' }"));
  };
  ASSERT_TRUE(Change<pb::AuthUserAddRequest>("name: 'u'").ok());
  for (const std::string role : {"a", "b"}) {
    ASSERT_TRUE(Change<pb::AuthRoleAddRequest>("name: '" + role + "'").ok());
    ASSERT_TRUE(Change<pb::AuthUserGrantRoleRequest>("user: 'u' role: '" + role + "'").ok());
  }
  EXPECT_EQ(grant("a", std::string(auth::kMaxPrefixBytes + 1, 'k')), kRequestTooLarge());
  for (size_t i = 0; i < auth::kMaxPrefixes; ++i) ASSERT_TRUE(grant("a", absl::StrCat(i)).ok());
  EXPECT_TRUE(grant("a", "0").ok());
  EXPECT_EQ(grant("a", "more"), kRequestTooLarge());
  EXPECT_EQ(grant("b", "more"), kRequestTooLarge());
}

TEST_F(UserChangesTest, TheLastRowsAreLeftToAdministrators) {
  AddRoot("root");
  for (int i = 1; i < 900; ++i) rows_.roles[absl::StrCat("default/", i)];
  EXPECT_EQ(Change<pb::AuthUserAddRequest>("name: 'more'"), kNoSpace());
  EXPECT_TRUE(Change<pb::AuthEnableRequest>("").ok());
  EXPECT_TRUE(ChangeNatively("name: 'ops' create: true").ok());
  EXPECT_TRUE(Change<pb::AuthRoleDeleteRequest>("role: '1'").ok());
}

constexpr char kSnapshotWithRoot[] = "authentication_enabled: true users { name: 'root' roles: 'root' } ";

TEST_F(UserChangesTest, AnImportKeepsPasswordsAndRangesAndMayBeRepeated) {
  const std::string snapshot = absl::StrCat(kSnapshotWithRoot, R"(keyspace: 'default'
      roles { name: 'app' permissions { key: 'a' range_end: 'c' read: true } permissions { key: 'a' range_end: 'c' write: true } }
      users { name: 'admin' roles: 'root' } users { name: '\377' } users { name: 'odd' password_hash: 'plain' }
      users { name: 'app' roles: 'app' password_hash: ')",
                                            HashPassword("pw", SecureRandomBytes, 4).value(), "' }");
  for (int round = 0; round < 2; ++round) {
    const auth::v1::ImportEtcdUsersResponse response = Import(snapshot).value();
    EXPECT_EQ(response.users(), 3);
    EXPECT_THAT(response.skipped(), ElementsAre(HasSubstr("\"admin\": the cluster has another"), HasSubstr("printable"),
                                                HasSubstr("password of user \"odd\"")));
    const AuthPolicy policy = Policy();
    const AuthUser& app = *policy.FindUser("app");
    EXPECT_TRUE(policy.etcd_auth_enabled());
    EXPECT_TRUE(app.IsLimitedToRanges());
    EXPECT_TRUE(app.etcd.readable.Contains(KeyBounds{"a", "c"}) && app.etcd.writable.Contains(KeyBounds{"a", "c"}));
    EXPECT_EQ(policy.FindToken(TokenOfPassword(*app.etcd.password, "pw").value())->user->name, "app");
  }
}

TEST_F(UserChangesTest, AnImportStoresWhatSingleGrantsWouldAndKeepsTheirLimits) {
  const auto response = Import(R"(keyspace: 'default'
      roles { name: 'b' permissions { key: 'z' read: true } permissions { key: 'y' range_end: 'x' read: true }
              permissions { range_end: '\0' write: true } }
      roles { name: 'a' } users { name: 'u' no_password: true roles: ['root', 'b', 'missing', 'a', 'b'] })");
  EXPECT_THAT(response.value().skipped(), ElementsAre(HasSubstr("a range of role \"b\"")));
  const auto imported = std::exchange(rows_, {}).Encode();
  ASSERT_TRUE(Change<pb::AuthUserAddRequest>("name: 'u' options { no_password: true }").ok());
  for (const std::string role : {"a", "b"}) ASSERT_TRUE(Change<pb::AuthRoleAddRequest>("name: '" + role + "'").ok());
  for (const std::string range : {"key: 'z'", R"(key: '\0' range_end: '\0' permType: WRITE)"}) {
    ASSERT_TRUE(Change<pb::AuthRoleGrantPermissionRequest>("name: 'b' perm { " + range + " }").ok());
  }
  for (const std::string role : {"root", "b", "a"}) {
    ASSERT_TRUE(Change<pb::AuthUserGrantRoleRequest>("user: 'u' role: '" + role + "'").ok());
  }
  EXPECT_EQ(rows_.Encode(), imported);

  const auto error_of = [&](const std::string& text) {
    return std::string(Import("keyspace: 'default' " + text).status().message());
  };
  const auto role_with = [](const std::string& name, size_t bytes) {
    return absl::StrCat("roles { name: '", name, "' permissions { read: true key: '", std::string(bytes, 'k'),
                        "' } } ");
  };
  EXPECT_THAT(error_of(role_with("c", auth::kMaxPrefixBytes + 1)), HasSubstr("role \"c\" has more than"));
  EXPECT_THAT(error_of(role_with("c", auth::kMaxPrefixBytes) + "users { name: 'v' roles: ['b', 'c'] }"),
              HasSubstr("user \"v\" has more than"));
  EXPECT_THAT(error_of(role_with("root", auth::kMaxPrefixBytes)), HasSubstr("user \"u\" has more than"));
}

TEST_F(UserChangesTest, AnImportHarmsNoExistingUser) {
  AddRoot("root");
  ASSERT_TRUE(Change<pb::AuthEnableRequest>("").ok());
  EXPECT_THAT(std::string(Import("keyspace: 'default' users { name: 'root' }").status().message()),
              HasSubstr("would have no root"));
  const std::string role_on = "keyspace: 'default' roles { name: 'app' permissions { read: true key: ";
  ASSERT_TRUE(Import(role_on + "'a' } } users { name: 'u' roles: 'app' }").ok());
  EXPECT_TRUE(Import(role_on + "'a' } }").ok());
  EXPECT_THAT(std::string(Import(role_on + "'secret' } }").status().message()), HasSubstr("existing user \"u\""));
  EXPECT_THAT(Import(role_on + "'b' } } users { name: 'u' roles: 'app' }")->replaced_users(), ElementsAre("u"));
}

TEST_F(UserChangesTest, AnImportRefusesToLeaveKeysOpenOrWithoutARoot) {
  const std::string into_blue = absl::StrCat(kSnapshotWithRoot, "keyspace: 'blue'");
  EXPECT_THAT(std::string(Import(into_blue).status().message()), HasSubstr("anybody could read"));
  tls_required_ = true;
  AddRoot("root", "green");
  EXPECT_THAT(std::string(Import(into_blue).status().message()), HasSubstr("would have no root"));
  EXPECT_TRUE(Import(into_blue + " allow_unprotected: true").ok());
  EXPECT_TRUE(Import(absl::StrCat(kSnapshotWithRoot, "keyspace: 'default' allow_unprotected: true")).ok());
  EXPECT_FALSE(Policy().etcd_auth_enabled());
  EXPECT_EQ(Policy().FindUser("root")->keyspace, "green");
}

}  // namespace
}  // namespace troupe::etcd
