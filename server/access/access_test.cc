// The decisions of the access check, on a clock that the test sets. tests/process/security/access_test.py covers the
// RPCs.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

#include "kvstore/auth/test_policy.h"
#include "server/access/access_control.h"
#include "server/access/rules.h"
#include "server/api/api.h"
#include "server/http/routes.h"

namespace troupe {
namespace {

using absl::StatusCode;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

constexpr char kGet[] = "/troupe.kv.v1.KvService/Get";
constexpr char kStatus[] = "/troupe.cluster.v1.ClusterService/GetStatus";
constexpr char kDrain[] = "/troupe.cluster.v1.PlacementService/DrainNode";
constexpr char kRaft[] = "/troupe.internal.v1.LinkService/Raft";
constexpr absl::Time kStart = absl::FromUnixSeconds(1'800'000'000);

RemotePeer Plaintext() { return {.address = "192.0.2.1"}; }
RemotePeer Tls() { return {.address = "192.0.2.1", .tls = true}; }
RemotePeer Certified(const char* name, bool server_auth = false) {
  return {"192.0.2.1", true, CertificateIdentity{name, {}, server_auth, kStart + absl::Hours(2)}};
}

struct Checker {
  explicit Checker(TlsMode mode = TlsMode::kRequired)
      : access(
            mode, [this](const std::string& line) { lines.push_back(line); }, [this] { return now; }) {
    policy.Set(AuthPolicy(
        {{"alice", {.read = {"app/"}, .write = {"app/a*"}, .call = {"calc*"}}}, {"watcher", {.monitor = true}}},
        {TestTokenOf("alice", 1), TestTokenOf("alice", 2, kStart + absl::Hours(1))}));
    access.SetPolicySource(policy);
  }

  StatusCode Admit(const char* operation, const RemotePeer& peer, const std::string& token = "") {
    return access.Admit(OperationOfRpc(operation), peer, token).status().code();
  }

  absl::Time now = kStart;
  std::vector<std::string> lines;
  FixedPolicySource policy;
  AccessControl access;
};

TEST(AccessControlTest, AnonymousCallersGetOnlyHealthChecksAndTheLoginPage) {
  Checker checker;
  for (const RemotePeer& peer : {Plaintext(), Tls()}) {
    std::set<std::string> admitted;
    const auto attempt = [&](const GuardedOperation& operation) {
      if (checker.access.Admit(operation, peer, "").ok()) admitted.emplace(operation.name);
    };
    for (const auto& [path, method] : ApiMethods()) attempt({path, method->rule});
    for (const HttpRoute& route : HttpRoutes()) attempt(route.operation());
    EXPECT_THAT(admitted, ElementsAre("/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/Watch", "GET /console/*",
                                      "GET /livez", "GET /login", "GET /readyz", "POST /login", "POST /logout"));
  }
}

TEST(AccessControlTest, AnOperationWithoutARuleIsDenied) {
  Checker checker;
  EXPECT_EQ(checker.Admit("/new.Service/Method", Tls()), StatusCode::kUnauthenticated);
  EXPECT_EQ(checker.Admit("/new.Service/Method", Certified("watcher")), StatusCode::kPermissionDenied);
}

TEST(AccessControlTest, MonitorAndAdminAreSeparatePermissions) {
  Checker checker;
  EXPECT_EQ(checker.Admit(kStatus, Certified("alice")), StatusCode::kPermissionDenied);
  EXPECT_EQ(checker.Admit(kStatus, Certified("watcher")), StatusCode::kOk);
  EXPECT_EQ(checker.Admit(kDrain, Certified("watcher")), StatusCode::kPermissionDenied);
  EXPECT_EQ(checker.Admit(kDrain, Certified("admin")), StatusCode::kOk);
}

TEST(AccessControlTest, GrantsApplyByPrefix) {
  Checker checker;
  const Principal alice = *checker.access.Admit(OperationOfRpc(kGet), Tls(), TestToken(1));
  const auto may = [&](AccessKind kind, const char* target) {
    return checker.access.Check(alice, kGet, {kind, target}).ok();
  };
  EXPECT_TRUE(may(AccessKind::kRead, "app/b"));
  EXPECT_FALSE(may(AccessKind::kWrite, "app/b"));
  EXPECT_TRUE(may(AccessKind::kWrite, "app/a1"));
  EXPECT_TRUE(may(AccessKind::kList, "app/"));
  EXPECT_FALSE(may(AccessKind::kList, "app"));
  EXPECT_TRUE(may(AccessKind::kWritePrefix, "app/a"));
  EXPECT_FALSE(may(AccessKind::kWritePrefix, "app/"));
  EXPECT_TRUE(may(AccessKind::kCall, "calculator"));
  EXPECT_FALSE(may(AccessKind::kCall, "app/a"));
}

TEST(AccessControlTest, LeasesAreForUsersWhoMayWriteSomeKey) {
  Checker checker;
  constexpr char kGrant[] = "/troupe.kv.v1.LeaseService/Grant";
  const auto code_for = [&](const char* user) {
    return checker.access
        .Check(*checker.access.Admit(OperationOfRpc(kGrant), Certified(user), ""), kGrant, {AccessKind::kLease, ""})
        .code();
  };
  EXPECT_EQ(code_for("alice"), StatusCode::kOk);
  EXPECT_EQ(code_for("admin"), StatusCode::kOk);
  EXPECT_EQ(code_for("watcher"), StatusCode::kPermissionDenied);
  EXPECT_THAT(checker.lines, ElementsAre(HasSubstr("audit denial: user=\"watcher\"")));
}

TEST(AccessControlTest, OnlyANodeCertificateMakesAPeerAndItMakesNoUser) {
  Checker checker;
  EXPECT_EQ(checker.Admit(kRaft, Certified("n2", /*server_auth=*/true)), StatusCode::kOk);
  EXPECT_EQ(checker.Admit(kRaft, Certified("admin")), StatusCode::kPermissionDenied);
  EXPECT_EQ(checker.Admit(kRaft, Tls(), TestToken(1)), StatusCode::kPermissionDenied);
  EXPECT_EQ(checker.Admit(kGet, Certified("n2", /*server_auth=*/true)), StatusCode::kUnauthenticated);
}

TEST(AccessControlTest, ATokenOutranksACertificateAndNeedsTls) {
  Checker checker;
  EXPECT_EQ(checker.Admit(kDrain, Certified("admin"), TestToken(1)), StatusCode::kPermissionDenied);
  EXPECT_EQ(checker.Admit(kGet, Certified("admin"), TestToken(9)), StatusCode::kUnauthenticated);
  EXPECT_EQ(checker.Admit(kGet, Plaintext(), TestToken(1)), StatusCode::kUnauthenticated);
}

TEST(AccessControlTest, TokensAndCertificatesExpireOnOpenConnections) {
  Checker checker;
  EXPECT_EQ(checker.Admit(kGet, Tls(), TestToken(2)), StatusCode::kOk);
  checker.now += absl::Hours(1);
  EXPECT_EQ(checker.Admit(kGet, Tls(), TestToken(2)), StatusCode::kUnauthenticated);
  EXPECT_EQ(checker.Admit(kGet, Certified("admin")), StatusCode::kOk);
  checker.now += absl::Hours(2);
  EXPECT_EQ(checker.Admit(kGet, Certified("admin")), StatusCode::kUnauthenticated);
  EXPECT_EQ(checker.Admit(kGet, Tls(), TestToken(1)), StatusCode::kOk);
}

TEST(AccessControlTest, OnlyTheAdminCertificateWorksWithoutACurrentPolicy) {
  Checker checker;
  checker.policy.Fail(absl::UnavailableError("stale"));
  EXPECT_EQ(checker.Admit(kGet, Tls(), TestToken(1)), StatusCode::kUnavailable);
  EXPECT_EQ(checker.Admit(kGet, Certified("alice")), StatusCode::kUnavailable);
  EXPECT_EQ(checker.Admit(kDrain, Certified("admin")), StatusCode::kOk);
}

TEST(AccessControlTest, TransitionalModeTrustsAnonymousCallersButAppliesRoles) {
  Checker checker(TlsMode::kTransitional);
  EXPECT_EQ(checker.Admit(kDrain, Plaintext()), StatusCode::kOk);
  EXPECT_EQ(checker.Admit(kDrain, Tls()), StatusCode::kOk);
  EXPECT_EQ(checker.Admit(kRaft, Plaintext()), StatusCode::kOk);
  EXPECT_EQ(checker.Admit(kDrain, Tls(), TestToken(1)), StatusCode::kPermissionDenied);
  EXPECT_EQ(checker.Admit(kRaft, Certified("alice")), StatusCode::kPermissionDenied);
}

TEST(AccessControlTest, AnAuthorizationOfAnotherSchemeIsNotTakenForNone) {
  EXPECT_EQ(BearerToken("bearer  abc"), "abc");
  EXPECT_EQ(BearerToken("Basic abc"), "Basic abc");
  EXPECT_EQ(BearerToken("Bearer "), "Bearer ");
  EXPECT_EQ(BearerToken(""), "");
}

TEST(AuditLogTest, ALineHasNoControlCharacterAndNoSecret) {
  Checker checker;
  const std::string token = TestToken(1);
  const std::string request = "id: " + token + "\n\x1b[2J\" outcome=OK";
  checker.access.audit().RecordAction({.user = "admin", .request = request, .outcome = absl::NotFoundError(token)});
  ASSERT_EQ(checker.lines.size(), 1);
  EXPECT_THAT(checker.lines[0], Not(HasSubstr(token.substr(token.size() - 20))));
  EXPECT_THAT(checker.lines[0], HasSubstr(R"(_***\n\033[2J\" outcome=OK" outcome=NOT_FOUND)"));
}

TEST(AuditLogTest, AFloodOfDenialsIsCountedAndHidesNoAction) {
  Checker checker;
  for (int i = 0; i < 5000; ++i) checker.Admit(kGet, Tls());
  EXPECT_EQ(checker.lines.size(), 100);
  checker.lines.clear();
  checker.access.audit().RecordAction({.user = "admin", .operation = kDrain});
  checker.access.audit().Flush();
  checker.now += absl::Seconds(1);
  checker.Admit(kStatus, Certified("alice"));
  EXPECT_THAT(checker.lines, ElementsAre(HasSubstr("audit action: user=\"admin\""), "audit suppressed: denial=4900",
                                         HasSubstr("audit denial: user=\"alice\" from=\"192.0.2.1\"")));
  const AuditLog::Counts counts = checker.access.audit().counts();
  EXPECT_EQ(counts.unauthenticated, 5000);
  EXPECT_EQ(counts.permission_denied, 1);
  EXPECT_EQ(counts.suppressed, 4900);
}

}  // namespace
}  // namespace troupe
