// Changes to users and tokens, and each node's policy, under partitions and crashes.
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/auth/auth_service.h"
#include "tests/sim/harness/sim_cluster.h"

namespace troupe::sim {
namespace {

namespace v1 = auth::v1;
using Code = absl::StatusCode;
using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::Key;
using ::testing::Not;

constexpr const char* kNodes[] = {"n1", "n2", "n3"};
constexpr Duration kTimeout = absl::Seconds(5);

class AuthTest : public ::testing::Test {
 protected:
  void Start() {
    cluster_.tls = true;
    for (const char* node : kNodes) cluster_.Start(node);
    AwaitHealth();
  }
  void AwaitHealth() {
    ASSERT_TRUE(cluster_.AwaitMembers({"n1", "n2", "n3"}, "n1 alive, n2 alive, n3 alive", absl::Seconds(60)));
    for (int i = 0; i < 100 && cluster_.NodesMayFail("n1") < 1; ++i) RunFor(absl::Milliseconds(200));
    ASSERT_EQ(cluster_.NodesMayFail("n1"), 1);
    RunFor(absl::Seconds(3));
  }
  void RunFor(Duration duration) { cluster_.simulator().RunFor(duration); }

  template <typename Response>
  using Answer = std::shared_ptr<std::optional<absl::StatusOr<Response>>>;

  template <typename Request, typename Response>
  Answer<Response> Send(const std::string& node, void (AuthService::*method)(const Request&, Duration, Done<Response>),
                        const Request& request) {
    auto answer = std::make_shared<std::optional<absl::StatusOr<Response>>>();
    (cluster_.node(node)->auth().service().*method)(
        request, kTimeout, [answer](absl::StatusOr<Response> response) { *answer = std::move(response); });
    return answer;
  }
  template <typename Response>
  absl::StatusOr<Response> Await(const Answer<Response>& answer) {
    EXPECT_TRUE(cluster_.simulator().RunUntil([&] { return answer->has_value(); }, kTimeout));
    return answer->value_or(absl::InternalError("no answer by the deadline"));
  }

  Answer<v1::User> AddUser(const std::string& node, const std::string& name) {
    v1::UpdateUserRequest request;
    request.set_name(name);
    request.set_create(true);
    return Send(node, &AuthService::UpdateUser, request);
  }
  v1::CreateTokenResponse CreateToken(const std::string& node, int ttl_seconds = 0) {
    v1::CreateTokenRequest request;
    request.set_user("alice");
    if (ttl_seconds > 0) request.mutable_ttl()->set_seconds(ttl_seconds);
    return Await(Send(node, &AuthService::CreateToken, request)).value();
  }
  absl::Status Revoke(const std::string& node, const v1::CreateTokenResponse& created) {
    v1::RevokeTokenRequest request;
    request.set_id(created.token().id());
    return Await(Send(node, &AuthService::RevokeToken, request)).status();
  }
  std::set<std::string> Users() {
    const v1::ListUsersResponse response = Await(Send("n1", &AuthService::ListUsers, {})).value();
    std::set<std::string> names;
    for (const v1::User& user : response.users()) names.insert(user.name());
    return names;
  }

  absl::StatusOr<std::shared_ptr<const AuthPolicy>> Policy(const std::string& node) {
    return cluster_.node(node)->auth().policy().Current();
  }
  Code Login(const std::string& node, const v1::CreateTokenResponse& created) {
    const auto policy = Policy(node);
    return policy.ok() ? (*policy)->FindToken(created.secret()).status().code() : policy.status().code();
  }

  SimCluster cluster_{/*seed=*/30};
};

TEST_F(AuthTest, AGrantIsInForceEverywhereAndARevocationLocallyWhenTheCallReturns) {
  Start();
  ASSERT_TRUE(Await(AddUser("n1", "alice")).ok());
  for (const char* asked : kNodes) {
    const v1::CreateTokenResponse token = CreateToken(asked);
    for (const char* node : kNodes) EXPECT_EQ(Login(node, token), Code::kOk) << asked << " " << node;
    ASSERT_TRUE(Revoke(asked, token).ok());
    EXPECT_EQ(Login(asked, token), Code::kUnauthenticated);
    RunFor(absl::Seconds(1));
    for (const char* node : kNodes) EXPECT_EQ(Login(node, token), Code::kUnauthenticated) << asked << " " << node;
  }
  const std::shared_ptr<const AuthPolicy> policy = Policy("n2").value();
  RunFor(absl::Seconds(10));
  EXPECT_EQ(Policy("n2").value(), policy);
}

TEST_F(AuthTest, ANodeWithoutAClusterMapTakesNoExactGrant) {
  cluster_.tls = true;
  cluster_.SimMachines::Start("n1");  // SimCluster::Start may first split the shards, which takes a map
  v1::UpdateRoleRequest request;
  request.set_name("app");
  request.set_create(true);
  request.mutable_grant()->add_call("account:42");
  const absl::Status refused = Await(Send("n1", &AuthService::UpdateRole, request)).status();
  EXPECT_EQ(refused.code(), Code::kUnavailable);
  EXPECT_THAT(std::string(refused.message()), HasSubstr("no cluster map"));
  RunFor(absl::Seconds(5));
  EXPECT_EQ(Await(Send("n1", &AuthService::UpdateRole, request)).status(), absl::OkStatus());
}

TEST_F(AuthTest, ARevocationReachesAnIsolatedNodeWithinFiveSeconds) {
  Start();
  ASSERT_TRUE(Await(AddUser("n1", "alice")).ok());
  for (int i = 0; i < 3; ++i) {
    const std::string isolated = kNodes[i], other = kNodes[(i + 1) % 3];
    SCOPED_TRACE(isolated);
    const v1::CreateTokenResponse token = CreateToken(isolated);
    cluster_.Isolate(isolated);
    const Instant cut = cluster_.simulator().Now();
    ASSERT_EQ(Revoke(other, token), absl::OkStatus());
    RunFor(cut + absl::Seconds(5) - cluster_.simulator().Now());
    for (const char* node : kNodes) {
      EXPECT_EQ(Login(node, token), node == isolated ? Code::kUnavailable : Code::kUnauthenticated) << node;
    }
    RunFor(absl::Seconds(7));
    EXPECT_THAT(cluster_.node(isolated)->health().Problems(), Contains(Key("access policy")));
    cluster_.Heal();
    ASSERT_TRUE(cluster_.simulator().RunUntil([&] { return Policy(isolated).ok(); }, absl::Seconds(60)));
    EXPECT_EQ(Login(isolated, token), Code::kUnauthenticated);
    AwaitHealth();
    EXPECT_THAT(cluster_.node(isolated)->health().Problems(), Not(Contains(Key("access policy"))));
  }
}

TEST_F(AuthTest, ASlowAnswerDoesNotExtendThePolicysLife) {
  Start();
  const Duration delay = absl::Milliseconds(100);
  cluster_.network().model().delay_min = cluster_.network().model().delay_max = delay;
  for (int i = 0; i < 9; ++i) {
    const std::string node = kNodes[i % 3];
    RunFor(absl::Seconds(2) + absl::Milliseconds(60 * i));
    ASSERT_EQ(Policy(node).status(), absl::OkStatus());
    cluster_.Isolate(node);
    // A read that is still answered was sent at least one delay ago.
    RunFor(absl::Seconds(4) - delay);
    EXPECT_EQ(Policy(node).status().code(), Code::kUnavailable) << i;
    cluster_.Heal();
    AwaitHealth();
  }
}

TEST_F(AuthTest, ACrashOfAnyNodeLocksNobodyOut) {
  Start();
  ASSERT_TRUE(Await(AddUser("n1", "alice")).ok());
  const v1::CreateTokenResponse token = CreateToken("n1");
  // The leadership moves meanwhile, so one round could miss the leader.
  for (const char* victim : {"n1", "n2", "n3", "n3", "n2", "n1"}) {
    cluster_.Kill(victim);
    for (int step = 0; step < 600; ++step) {
      RunFor(absl::Milliseconds(10));
      for (const char* node : kNodes) {
        if (!cluster_.up(node)) continue;
        ASSERT_EQ(Login(node, token), Code::kOk) << node << ", " << step << "0 ms after the crash of " << victim;
      }
    }
    cluster_.Start(victim);
    EXPECT_EQ(Login(victim, token), Code::kUnavailable);
    AwaitHealth();
  }
}

TEST_F(AuthTest, ConcurrentChangesLoseNothing) {
  Start();
  std::vector<Answer<v1::User>> additions;
  for (const char* node : kNodes) additions.push_back(AddUser(node, "alice"));
  std::multiset<Code> codes;
  for (const Answer<v1::User>& answer : additions) codes.insert(Await(answer).status().code());
  EXPECT_EQ(codes, (std::multiset{Code::kOk, Code::kAlreadyExists, Code::kAlreadyExists}));

  v1::UpdateRoleRequest request;
  request.set_name("app");
  request.set_create(true);
  ASSERT_TRUE(Await(Send("n1", &AuthService::UpdateRole, request)).ok());
  request.set_create(false);
  request.mutable_grant()->add_read("");
  std::vector<Answer<v1::Role>> grants;
  for (int i = 0; i < 12; ++i) {
    request.mutable_grant()->set_read(0, absl::StrCat("prefix", i, "/"));
    grants.push_back(Send(kNodes[i % 3], &AuthService::UpdateRole, request));
  }
  for (const Answer<v1::Role>& answer : grants) EXPECT_EQ(Await(answer).status(), absl::OkStatus());
  EXPECT_EQ(Await(Send("n2", &AuthService::ListRoles, {})).value().roles(2).permissions().read_size(), 12);
}

TEST_F(AuthTest, AChangeThatWasMadeIsNeverReportedAsRefused) {
  Start();
  std::set<Code> seen;
  for (int i = 0; i < 18; ++i) {
    const std::string node = kNodes[i % 3], name = absl::StrCat("user", i);
    const Answer<v1::User> answer = AddUser(node, name);
    RunFor(absl::Microseconds(20 * i * i));
    cluster_.Isolate(node);
    const absl::Status status = Await(answer).status();
    if (const auto policy = Policy(node); status.ok() && policy.ok()) {
      EXPECT_NE((*policy)->FindUser(name), nullptr);
    }
    cluster_.Heal();
    AwaitHealth();
    const bool unknown = absl::IsDeadlineExceeded(status) || absl::IsUnknown(status);
    seen.insert(unknown ? Code::kUnknown : status.code());
    if (unknown) {
      EXPECT_THAT(std::string(status.message()), HasSubstr("may or may not"));
    } else {
      EXPECT_EQ(Users().contains(name), status.ok()) << name << ": " << status;
    }
  }
  EXPECT_EQ(seen, (std::set{Code::kOk, Code::kUnknown, Code::kUnavailable}));
}

TEST_F(AuthTest, TheNextChangePrunesExpiredTokens) {
  Start();
  ASSERT_TRUE(Await(AddUser("n1", "alice")).ok());
  CreateToken("n1", /*ttl_seconds=*/1);
  RunFor(absl::Seconds(1));
  const v1::CreateTokenResponse kept = CreateToken("n1");
  const v1::User alice = Await(Send("n2", &AuthService::ListUsers, {})).value().users(1);
  ASSERT_EQ(alice.tokens_size(), 1);
  EXPECT_EQ(alice.tokens(0).id(), kept.token().id());
}

}  // namespace
}  // namespace troupe::sim
