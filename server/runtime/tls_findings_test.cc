#include "server/runtime/tls_findings.h"

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using Level = TlsFinding::Level;
using testing::HasSubstr;
using testing::StartsWith;

const absl::Time kNow = absl::FromCivil(absl::CivilDay(2030, 1, 1), absl::UTCTimeZone());
constexpr absl::Duration kDay = absl::Hours(24);

TlsState StateWith(absl::Duration left, absl::Duration lifetime) {
  TlsState state;
  state.certificate_expires = kNow + left;
  state.certificate_lifetime = lifetime;
  state.ca_expires = absl::InfiniteFuture();
  return state;
}

Level LevelWith(absl::Duration left, absl::Duration lifetime) {
  return AssessTls(StateWith(left, lifetime), "n1", kNow).at(0).level;
}

TEST(TlsFindingsTest, ACertificateWarnsInItsLast30DaysAndIsAProblemOnceExpired) {
  EXPECT_EQ(LevelWith(30 * kDay + absl::Seconds(1), 365 * kDay), Level::kFine);
  EXPECT_EQ(LevelWith(30 * kDay, 365 * kDay), Level::kWarning);
  EXPECT_EQ(LevelWith(absl::Seconds(1), 365 * kDay), Level::kWarning);
  EXPECT_EQ(LevelWith(-absl::Seconds(1), 365 * kDay), Level::kProblem);
}

TEST(TlsFindingsTest, AShortLivedCertificateWarnsOnlyInItsLastQuarter) {
  EXPECT_EQ(LevelWith(absl::Hours(7), kDay), Level::kFine);
  EXPECT_EQ(LevelWith(absl::Hours(6), kDay), Level::kWarning);
  // cert-manager renews at this point by default.
  EXPECT_EQ(LevelWith(30 * kDay, 90 * kDay), Level::kFine);
}

TEST(TlsFindingsTest, TheCertificateTheCaAndTheReloadAreAssessedSeparately) {
  TlsState state = StateWith(-kDay, 365 * kDay);
  state.ca_expires = kNow + kDay;
  state.reload_error = absl::InvalidArgumentError("n1\x1b.key is empty\n  fill it");
  const std::vector<TlsFinding> findings = AssessTls(state, "n1", kNow);
  ASSERT_EQ(findings.size(), 3);
  EXPECT_THAT(findings[0].text.summary, StartsWith("the TLS certificate of node n1 expired at 2029-12-31 00:00 UTC"));
  EXPECT_TRUE(findings[0].text.own) << "or status would show it only on this node";
  EXPECT_EQ(findings[1].level, Level::kWarning);
  EXPECT_EQ(findings[1].text.summary, "the CA certificate expires at 2030-01-02 00:00 UTC");
  EXPECT_EQ(findings[2].level, Level::kWarning);
  EXPECT_THAT(findings[2].text.summary, HasSubstr("n1\\x1b.key is empty; fill it"));
}

TEST(TlsFindingsTest, PlaintextWarnsBeyondLoopbackAndTransitionalModeEverywhere) {
  const auto warning = [](const NodeConfig& config) {
    const TlsFinding finding = AssessExposure(config, /*etcd_auth_enabled=*/false).at(0);
    return finding.level == TlsFinding::Level::kFine ? "" : finding.text.summary;
  };
  for (const char* listen : {"127.0.0.1:1", "[::1]:1", "localhost:1"}) EXPECT_EQ(warning({.listen = listen}), "");
  for (const char* listen : {"0.0.0.0:1", "[::]:1", "10.0.0.1:1", "db1:1"}) {
    EXPECT_THAT(warning({.listen = listen}), StartsWith("TLS is off"));
    EXPECT_EQ(warning({.listen = listen, .tls_cert = "c"}), "");
    NodeConfig etcd{.listen = "127.0.0.1:1", .etcd_listen = listen};
    EXPECT_THAT(warning(etcd), HasSubstr("only callers on loopback"));
    etcd.tls_mode = "off";
    EXPECT_THAT(warning(etcd), HasSubstr("the etcd port can read and change"));
  }
  EXPECT_EQ(warning({.listen = "127.0.0.1:1", .etcd_listen = "127.0.0.1:2"}), "");
  EXPECT_THAT(warning({.tls_cert = "c", .tls_mode = "transitional"}), StartsWith("TLS is transitional"));
}

}  // namespace
}  // namespace troupe
