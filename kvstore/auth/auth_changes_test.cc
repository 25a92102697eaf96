// The pure parts: changes, their stored rows, and the policy that results.
#include "kvstore/auth/auth_changes.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "kvstore/auth/auth_reports.h"
#include "kvstore/auth/test_policy.h"

namespace troupe::auth {
namespace {

using Code = absl::StatusCode;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Key;
using ::testing::Not;

MATCHER(IsOk, "") { return arg.ok(); }
MATCHER_P2(FailsWith, code, text, "") { return arg.code() == code && arg.message().find(text) != std::string::npos; }

const absl::Time kNow = absl::FromUnixSeconds(1'800'000'000);

template <typename Message>
Message Parse(const std::string& text) {
  Message message;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message;
}

std::string IdOf(char number) { return TestTokenOf("", number).id; }

// Every change goes through the stored form, as in the service.
class AuthChangesTest : public ::testing::Test {
 protected:
  AuthRows Rows() const {
    std::vector<KeyRecord> records;
    records.reserve(stored_.size());
    for (const auto& [key, value] : stored_) records.push_back({.key = key, .record = {.value = value}});
    return AuthRows::Decode(records);
  }
  template <typename Edit>
  absl::Status Apply(Edit edit) {
    AuthRows after = Rows();
    if (absl::Status status = edit(after); !status.ok()) return status;
    const absl::StatusOr<RowChanges> changes = ChangesBetween(Rows(), after);
    if (!changes.ok()) return changes.status();
    for (const auto& [key, value] : *changes) {
      stored_.erase(key);
      if (value.has_value()) stored_[key] = *value;
    }
    return absl::OkStatus();
  }

  absl::Status Role(const std::string& request) {
    return Apply([&](AuthRows& rows) { return UpdateRole(rows, Parse<v1::UpdateRoleRequest>(request)); });
  }
  absl::Status User(const std::string& request) {
    return Apply([&](AuthRows& rows) { return UpdateUser(rows, Parse<v1::UpdateUserRequest>(request)); });
  }
  absl::Status Token(const std::string& request, char number) {
    return Apply([&](AuthRows& rows) {
      return CreateToken(rows, Parse<v1::CreateTokenRequest>(request), TestToken(number), kNow);
    });
  }
  absl::Status Remove(absl::Status (*remove)(AuthRows&, const std::string&), const std::string& name) {
    return Apply([&](AuthRows& rows) { return remove(rows, name); });
  }

  void SetUp() override {
    ASSERT_THAT(Role("name: 'app' create: true grant {read: 'app/' write: 'app/w/' call: 'calc*'}"), IsOk());
    ASSERT_THAT(User("name: 'alice' create: true grant_roles: 'app'"), IsOk());
    ASSERT_THAT(Token("user: 'alice'", 1), IsOk());
  }

  Permissions Alice() const { return Rows().ToPolicy().FindUser("alice")->permissions; }
  absl::Status Login(const std::string& token) const { return Rows().ToPolicy().FindToken(token).status(); }

  std::map<std::string, std::string> stored_;
};

TEST_F(AuthChangesTest, EachPermissionCoversOnlyItsPrefixes) {
  const Permissions alice = Alice();
  EXPECT_TRUE(alice.CanRead("app/") && alice.CanRead("app/x") && alice.CanWrite("app/w/x") && alice.CanCall("calc2"));
  for (const char* key : {"", "app", "apple", "x/app/", "calc"}) EXPECT_FALSE(alice.CanRead(key)) << key;
  EXPECT_FALSE(alice.CanWrite("app/x"));
  EXPECT_FALSE(alice.CanCall("app/"));
  EXPECT_FALSE(alice.CanMonitor());
  const Permissions admin = AuthPolicy().FindUser(kAdminUser)->permissions;
  EXPECT_TRUE(admin.CanRead("") && admin.CanWrite("x") && admin.CanCall("x") && admin.CanMonitor());
}

TEST_F(AuthChangesTest, MessagingPrefixesAreSeparateAndMayEndInASeparator) {
  ASSERT_THAT(Role("name: 'app' grant {publish: 'a.' subscribe: ['b.c.', 'd*'] pool: 'e.' host: 'f:'}"), IsOk());
  const Permissions alice = Alice();
  EXPECT_TRUE(alice.CanPublish("a") && alice.CanPublish("a.1") && alice.CanUsePool("e") && alice.CanHost("f"));
  for (const char* name : {"", "a1", "b.c", "e1", "f1", "calc"}) {
    EXPECT_FALSE(alice.CanPublish(name) || alice.CanUsePool(name) || alice.CanHost(name)) << name;
  }
  for (const char* pattern : {"b.c", "b.c.#", "b.c.*.x", "d", "d.#", "d2.*"}) {
    EXPECT_TRUE(alice.CanSubscribe(pattern)) << pattern;
  }
  for (const char* pattern : {"", "#", "*", "a", "b", "b.#", "b.*", "b.c2", "*.c", "#.d"}) {
    EXPECT_FALSE(alice.CanSubscribe(pattern)) << pattern;
  }
  ASSERT_THAT(Role("name: 'app' grant {subscribe: '#'} revoke {publish: 'a.'}"), IsOk());
  EXPECT_FALSE(Alice().CanPublish("a") || Alice().CanSubscribe("#"));
}

TEST_F(AuthChangesTest, TheGrantOfANameCoversNoNeighbour) {
  ASSERT_THAT(Role("name: 'app' grant {read: 'n4' write: 'n4' call: 'n4' inspect: 'n4' manage: 'n4' publish: 'n4' "
                   "subscribe: 'n4' pool: 'n4' host: 'n4'}"),
              IsOk());
  const Permissions alice = Alice();
  for (const auto can : {&Permissions::CanRead, &Permissions::CanWrite, &Permissions::CanCall, &Permissions::CanInspect,
                         &Permissions::CanManage}) {
    for (const char* name : {"n4", "n4/", "n4/x", "n4:x"}) EXPECT_TRUE((alice.*can)(name)) << name;
    for (const char* name : {"n", "n42", "n4.x", "n4-x", "n4_x"}) EXPECT_FALSE((alice.*can)(name)) << name;
  }
  for (const auto can :
       {&Permissions::CanReadAll, &Permissions::CanWriteAll, &Permissions::CanCallAll, &Permissions::CanInspectAll}) {
    EXPECT_TRUE((alice.*can)("n4/"));
    EXPECT_FALSE((alice.*can)("n4"));
  }
  for (const auto can : {&Permissions::CanPublish, &Permissions::CanSubscribe, &Permissions::CanUsePool}) {
    for (const char* name : {"n4", "n4.x"}) EXPECT_TRUE((alice.*can)(name)) << name;
    for (const char* name : {"n42", "n4-x"}) EXPECT_FALSE((alice.*can)(name)) << name;
  }
  EXPECT_TRUE(alice.CanSubscribe("n4.#") && alice.CanHost("n4"));
  EXPECT_FALSE(alice.CanSubscribe("n4*") || alice.CanHost("n42"));
}

TEST_F(AuthChangesTest, AStoredPrefixKeepsItsMeaningThroughAChangeOfItsRole) {
  internal::v1::RoleRow stored;
  for (const char* prefix : {"", "a", "b*", "c/"}) stored.add_write(prefix);
  stored_[kRoleKeyPrefix + std::string("app")] = stored.SerializeAsString();
  ASSERT_THAT(Role("name: 'app' grant {write: 'd'}"), IsOk());
  EXPECT_THAT(Alice().write, ElementsAre("*", "a*", "b**", "c/", "d"));
  EXPECT_THAT(Rows().roles.at("app").write(), ElementsAre("", "a", "b*", "c/"));
  EXPECT_THAT(Role("name: 'app' revoke {write: 'a'}"), FailsWith(Code::kNotFound, "with a final *"));
  ASSERT_THAT(Role("name: 'app' revoke {write: '*'}"), IsOk());
  EXPECT_TRUE(Alice().CanWrite("ab") && Alice().CanWrite("b*x"));
  EXPECT_FALSE(Alice().CanWrite("bx"));
}

TEST_F(AuthChangesTest, AUserHasTheUnionOfItsRolesUntilTheyAreRevoked) {
  ASSERT_THAT(Role("name: 'all' create: true grant {read: ['*', 'app/*', '*']}"), IsOk());
  ASSERT_THAT(User("name: 'alice' grant_roles: ['all', 'monitor', 'app']"), IsOk());
  EXPECT_THAT(Alice().read, ElementsAre("*", "app/"));
  EXPECT_TRUE(Alice().monitor && !Alice().admin);
  ASSERT_THAT(User("name: 'alice' revoke_roles: ['all', 'monitor']"), IsOk());
  ASSERT_THAT(Role("name: 'app' grant {admin: true} revoke {write: 'app/w/'}"), IsOk());
  EXPECT_TRUE(Alice().admin);
  ASSERT_THAT(Role("name: 'app' revoke {admin: true}"), IsOk());
  EXPECT_THAT(Alice().read, ElementsAre("app/"));
  EXPECT_THAT(Alice().write, IsEmpty());
  EXPECT_FALSE(Alice().CanMonitor());
}

TEST_F(AuthChangesTest, MistakesAreRefused) {
  EXPECT_THAT(Role("name: 'app' create: true"), FailsWith(Code::kAlreadyExists, "auth role grant"));
  EXPECT_THAT(Role("name: 'ap'"), FailsWith(Code::kNotFound, "no role ap;"));
  EXPECT_THAT(Role("name: 'app' revoke {read: 'app/\\033'}"), FailsWith(Code::kNotFound, "read \"app/\\x1b\""));
  EXPECT_THAT(Role("name: 'app' revoke {admin: true}"), FailsWith(Code::kNotFound, "permission admin"));
  EXPECT_THAT(Role("name: 'monitor' grant {admin: true}"), FailsWith(Code::kInvalidArgument, "built in"));
  EXPECT_THAT(Remove(DeleteRole, "app"), FailsWith(Code::kFailedPrecondition, "user revoke alice --role=app"));
  EXPECT_THAT(User("name: 'alice' create: true"), FailsWith(Code::kAlreadyExists, "user alice"));
  EXPECT_THAT(User("name: 'alice' grant_roles: 'ap'"), FailsWith(Code::kNotFound, "no role ap;"));
  EXPECT_THAT(User("name: 'alice' revoke_roles: 'admin'"), FailsWith(Code::kNotFound, "does not have role admin"));
  EXPECT_THAT(Remove(DeleteUser, "admin"), FailsWith(Code::kInvalidArgument, "built in"));
  EXPECT_THAT(Remove(DeleteUser, "bob"), FailsWith(Code::kNotFound, "no user bob"));
  EXPECT_THAT(Token("user: 'admin'", 2), FailsWith(Code::kInvalidArgument, "has no tokens"));
  EXPECT_THAT(Token("user: 'bob'", 2), FailsWith(Code::kNotFound, "no user bob"));
  for (const char* ttl : {"", "seconds: -1", "seconds: 9223372036854775807"}) {
    EXPECT_THAT(Token(absl::StrCat("user: 'alice' ttl {", ttl, "}"), 2), FailsWith(Code::kInvalidArgument, "TTL"));
  }
  for (const std::string& name :
       std::vector<std::string>{"", "-a", " a", "a ", "a\\n", "a\\033", std::string(65, 'a')}) {
    EXPECT_THAT(User("create: true name: '" + name + "'"), FailsWith(Code::kInvalidArgument, "1 to 64")) << name;
  }
  EXPECT_THAT(User("create: true name: 'a.b_c-d@example.org'"), IsOk());
  for (const std::string name : {"a b", "a/b", "system:a", "*.b", "Zürich"}) {
    EXPECT_THAT(Role("create: true name: '" + name + "'"), FailsWith(Code::kInvalidArgument, "1 to 64")) << name;
    EXPECT_THAT(User("create: true grant_roles: 'app' name: '" + name + "'"), IsOk()) << name;
    EXPECT_NE(Rows().ToPolicy().FindUser(name), nullptr) << name;
  }
  EXPECT_THAT(Remove(DeleteRole, "app"), FailsWith(Code::kFailedPrecondition, "revoke '*.b' --role=app"));
}

TEST_F(AuthChangesTest, OnlyTheExactTokenIsAccepted) {
  const std::string token = TestToken(1);
  EXPECT_EQ(Rows().ToPolicy().FindToken(token)->user->name, "alice");
  for (size_t i = 0; i < token.size(); ++i) {
    std::string other = token;
    other[i] = 'f';
    EXPECT_EQ(Login(other).code(), Code::kUnauthenticated) << i;
    EXPECT_THAT(Login(token.substr(0, i)), FailsWith(Code::kUnauthenticated, "malformed"));
  }
  ASSERT_THAT(Remove(RevokeToken, IdOf(1)), IsOk());
  EXPECT_THAT(Login(token), FailsWith(Code::kUnauthenticated, "revoked"));
}

TEST_F(AuthChangesTest, TheSecretIsInNoRowReportOrError) {
  const std::string token = FormatToken(SecureRandomBytes(kTokenRandomBytes).value());
  const std::string secret = token.substr(token.size() - 64, 16);
  const auto request = Parse<v1::CreateTokenRequest>("user: 'alice'");
  ASSERT_THAT(Apply([&](AuthRows& rows) { return CreateToken(rows, request, token, kNow); }), IsOk());
  ASSERT_THAT(Login(token), IsOk());
  std::string seen = absl::StrCat(ReportUsers(Rows()).SerializeAsString(), Login(token + "0").message(),
                                  Remove(RevokeToken, token).message(), Remove(DeleteUser, token).message());
  for (const auto& [key, value] : stored_) absl::StrAppend(&seen, key, value);
  EXPECT_THAT(seen, Not(HasSubstr(secret)));
  EXPECT_THAT(absl::BytesToHexString(seen), Not(HasSubstr(secret)));
  EXPECT_NE(SecureRandomBytes(16).value(), SecureRandomBytes(16).value());
}

// Clusters and backups hold these bytes. The hash was computed with Python's hashlib.
TEST_F(AuthChangesTest, TheStoredFormIsStable) {
  EXPECT_EQ(stored_["{auth}user/alice"], "\n\003app");
  EXPECT_EQ(stored_["{auth}role/app"], "\n\004app/\022\006app/w/\032\004calc");
  EXPECT_EQ(absl::BytesToHexString(stored_["{auth}token/0101010101010101"]),
            "0a05616c6963651220"
            "5a51418fd18799829e63fd27e7ff8db51254e4102c5ab5b4d1d4b0f6caf425f8"
            "1880a0f1c2b134");
}

TEST_F(AuthChangesTest, ANewUserDoesNotInheritTheTokensOfAnEarlierOne) {
  ASSERT_THAT(Remove(DeleteUser, "alice"), IsOk());
  EXPECT_THAT(stored_, ElementsAre(Key("{auth}role/app")));
  ASSERT_THAT(User("name: 'alice' create: true"), IsOk());
  ASSERT_THAT(Token("user: 'alice'", 2), IsOk());
  stored_["{auth}user/alice"] = "\xff";
  EXPECT_THAT(Login(TestToken(2)), Not(IsOk()));
  ASSERT_THAT(User("name: 'alice' create: true"), IsOk());
  EXPECT_THAT(Login(TestToken(2)), Not(IsOk()));
  EXPECT_THAT(Rows().unreadable, IsEmpty());
}

TEST_F(AuthChangesTest, AnUnreadableRowGrantsNothingAndStaysUntilItIsRemoved) {
  stored_["{auth}role/app"] += "\xff";
  stored_["{auth}role/monitor"] = "\x28\x01";  // admin: true
  stored_["{auth}token/" + IdOf(2)] = "\n\005alice";
  ASSERT_THAT(User("name: 'alice' grant_roles: 'monitor'"), IsOk());
  EXPECT_EQ(Rows().unreadable.size(), 3u);
  EXPECT_FALSE(Alice().CanRead("app/x"));
  EXPECT_THAT(Login(TestToken(2)), Not(IsOk()));
  EXPECT_THAT(Remove(RevokeToken, IdOf(2)), IsOk());
  EXPECT_EQ(Rows().unreadable.size(), 2u);
}

TEST_F(AuthChangesTest, PruningRemovesOnlyExpiredTokens) {
  ASSERT_THAT(Token("user: 'alice' ttl {seconds: 60}", 2), IsOk());
  AuthRows rows = Rows();
  EXPECT_EQ(rows.ToPolicy().FindToken(TestToken(2))->expires, kNow + absl::Seconds(60));
  EXPECT_EQ(ReportToken(rows, IdOf(2)).expire_time().seconds(), 1'800'000'060);
  PruneExpiredTokens(rows, kNow + absl::Seconds(59));
  EXPECT_EQ(rows.tokens.size(), 2u);
  PruneExpiredTokens(rows, kNow + absl::Seconds(60));
  EXPECT_THAT(rows.tokens, ElementsAre(Key(IdOf(1))));
}

TEST_F(AuthChangesTest, TheNumberOfRowsIsLimited) {
  while (stored_.size() < kMaxRows - 2) stored_[absl::StrCat("{auth}user/u", stored_.size())];
  EXPECT_THAT(User("name: 'last' create: true"), IsOk());
  EXPECT_THAT(Token("user: 'last'", 2), FailsWith(Code::kOutOfRange, "999 users, roles and tokens"));
  stored_["{auth}user/x"] = stored_["{auth}user/y"] = "";
  EXPECT_THAT(Remove(DeleteUser, "last"), IsOk());
}

TEST_F(AuthChangesTest, TheSizeOfAllRowsIsLimited) {
  const std::string grant = "' create: true grant {read: '" + std::string(kMaxPrefixBytes, 'k') + "'}";
  for (int i = 0; i < 63; ++i) ASSERT_THAT(Role(absl::StrCat("name: 'r", i, grant)), IsOk());
  EXPECT_THAT(Role("name: 'more" + grant), FailsWith(Code::kOutOfRange, "1 MiB"));
}

TEST_F(AuthChangesTest, ThePrefixesOfARoleAndOfAUserAreLimited) {
  std::string prefixes;
  for (size_t i = 0; i < kMaxPrefixes - 3; ++i) absl::StrAppend(&prefixes, " read: 'p", i, "'");
  ASSERT_THAT(Role("name: 'many' create: true grant {" + prefixes + "}"), IsOk());
  EXPECT_THAT(Role("name: 'many' grant {call: ['a', 'b', 'c', 'd']}"), FailsWith(Code::kOutOfRange, "role many"));
  ASSERT_THAT(User("name: 'alice' grant_roles: 'many'"), IsOk());
  EXPECT_THAT(Role("name: 'many' grant {call: 'a'}"), FailsWith(Code::kOutOfRange, "user alice would have 257"));
  ASSERT_THAT(Role("name: 'one' create: true grant {call: 'a'}"), IsOk());
  EXPECT_THAT(User("name: 'alice' grant_roles: 'one'"), FailsWith(Code::kOutOfRange, "limits are 256"));
}

TEST_F(AuthChangesTest, AUserHasAtMostOneKeyspace) {
  const auto alice = [this] { return *Rows().ToPolicy().FindUser("alice"); };
  EXPECT_THAT(User("name: 'alice' grant_keyspace {}"), FailsWith(Code::kInvalidArgument, "keyspace name"));
  EXPECT_THAT(User("name: 'alice' grant_keyspace {name: 'a}b'}"), FailsWith(Code::kInvalidArgument, "keyspace name"));
  ASSERT_THAT(User("name: 'alice' grant_keyspace {name: 'blue'}"), IsOk());
  ASSERT_THAT(User("name: 'alice' grant_keyspace {name: 'blue' read_only: true}"), IsOk());
  ASSERT_THAT(User("name: 'alice' revoke_roles: 'app'"), IsOk());
  EXPECT_EQ(alice().keyspace, "blue");
  EXPECT_TRUE(alice().keyspace_read_only);
  EXPECT_THAT(User("name: 'alice' grant_keyspace {name: 'red'}"), FailsWith(Code::kFailedPrecondition, "=blue:read"));
  ASSERT_THAT(User("name: 'alice' revoke_keyspace {name: 'blue' read_only: true}"), IsOk());
  EXPECT_EQ(alice().keyspace, "");
  EXPECT_FALSE(alice().keyspace_read_only);
}

}  // namespace
}  // namespace troupe::auth
