#include "cluster/tls/tls_context.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>

#include "absl/time/clock.h"
#include "cluster/tls/test_certificates.h"
#include "cluster/tls/tls_credentials.h"

namespace troupe {
namespace {

using testing::AllOf;
using testing::HasSubstr;

std::string LoadError(const TlsOptions& options) { return std::string(TlsContext::Load(options).status().message()); }

double HoursUntil(absl::Time time) { return absl::ToDoubleHours(time - absl::Now()); }

class TlsContextTest : public testing::Test {
 protected:
  std::string ErrorFor(const TestCertificate::Fields& fields) const {
    return LoadError(WriteTestFiles("n1", ca_.Issue(fields), ca_.pem()));
  }

  const TestCertificate ca_ = TestCertificate::NewCa("ca");
  const TestCertificate n1_ = ca_.Issue({.name = "n1"});
  const TlsOptions options_ = WriteTestFiles("n1", n1_, ca_.pem());
};

TEST_F(TlsContextTest, ABadFileIsNamedWithItsFault) {
  const std::string half = n1_.pem().substr(0, n1_.pem().size() / 2);
  const struct {
    std::string TlsOptions::*file;
    std::string contents, fault;
  } cases[] = {
      {&TlsOptions::certificate, "", "has no PEM certificate"},
      {&TlsOptions::certificate, n1_.key_pem(), "has no PEM certificate"},
      {&TlsOptions::certificate, half, "damaged or incomplete"},
      {&TlsOptions::certificate, std::string(2 << 20, 'x'), "larger than 1 MiB"},
      {&TlsOptions::key, n1_.pem(), "no complete PEM private key"},
      {&TlsOptions::key, n1_.key_pem().substr(0, 100), "no complete PEM private key"},
      {&TlsOptions::key, n1_.key_pem("password"), "is encrypted"},
      {&TlsOptions::key, ca_.key_pem(), "does not match the certificate"},
      {&TlsOptions::ca, ca_.pem() + half, "damaged or incomplete"},
      {&TlsOptions::ca, ca_.pem() + "-----BEG", "damaged or incomplete"},
      {&TlsOptions::ca, TestCertificate::NewCa("other").pem(), "cannot be verified with --tls-ca"},
  };
  for (const auto& [file, contents, fault] : cases) {
    const TlsOptions options = WriteTestFiles("n1", n1_, ca_.pem());
    WriteTestFile(options.*file, contents);
    EXPECT_THAT(LoadError(options), AllOf(HasSubstr(options.*file), HasSubstr(fault), HasSubstr("\n  ")));
  }
}

TEST_F(TlsContextTest, AClientPortTakesAServersCertificateFromAnyIssuer) {
  const TestCertificate issuer = TestCertificate::NewCa("public");
  const auto options_for = [&](const TestCertificate::Fields& fields) {
    TlsOptions options = WriteTestFiles("", issuer.Issue(fields), ca_.pem());
    options.port_flags = "--http-tls";
    return options;
  };
  TlsOptions options = options_for({.name = "www", .usages = "serverAuth"});
  EXPECT_TRUE(TlsContext::Load(options).ok());
  options.ca.clear();
  EXPECT_EQ(TlsContext::Load(options).value()->state().ca_expires, absl::InfiniteFuture());
  EXPECT_THAT(LoadError(options_for({.name = "www", .usages = "clientAuth"})),
              AllOf(HasSubstr("--http-tls-cert"), HasSubstr("serverAuth")));
  EXPECT_THAT(LoadError(options_for({.name = "www", .ends = -absl::Minutes(1)})), HasSubstr("expired at"));
}

TEST_F(TlsContextTest, AMissingFileOrAPipeFailsWithoutBlocking) {
  std::filesystem::remove(options_.key);
  EXPECT_THAT(LoadError(options_), HasSubstr("--tls-key " + options_.key + " cannot be read: no such file"));
  ASSERT_EQ(mkfifo(options_.key.c_str(), 0600), 0);
  EXPECT_THAT(LoadError(options_), HasSubstr("is not a regular file"));
}

TEST_F(TlsContextTest, ACertificateThatPeersWouldRejectDoesNotLoad) {
  EXPECT_THAT(ErrorFor({.name = "n1", .ends = -absl::Minutes(1)}), HasSubstr("tls.crt expired at"));
  EXPECT_THAT(ErrorFor({.name = "n1", .begins = absl::Hours(1)}), HasSubstr("is not valid before"));
  EXPECT_THAT(ErrorFor({.name = "n1", .usages = "clientAuth"}), HasSubstr("lacks the extended key usage serverAuth"));
  EXPECT_THAT(ErrorFor({.name = "n1", .usages = "serverAuth"}), HasSubstr("lacks the extended key usage clientAuth"));
  EXPECT_THAT(ErrorFor({.name = "n2", .alternative_names = "DNS:n1"}), HasSubstr("is for n2, but this node is n1"));
  EXPECT_THAT(ErrorFor({.name = std::string("n1\0\n", 4)}), HasSubstr("is for n1\\000\\n, but"));
  const TestCertificate old = TestCertificate::NewCa("old", -absl::Minutes(1));
  EXPECT_THAT(LoadError(WriteTestFiles("n1", old.Issue({.name = "n1"}), old.pem())),
              HasSubstr("depends on a CA certificate that expired at"));
}

TEST_F(TlsContextTest, ADnsNameStandsInForAMissingCommonName) {
  EXPECT_EQ(ErrorFor({.name = "", .alternative_names = "DNS:other,DNS:n1"}), "");
}

TEST_F(TlsContextTest, ExpiryIsThatOfTheChainInUse) {
  const TestCertificate intermediate = ca_.Issue({.name = "intermediate", .usages = "", .ends = absl::Hours(5)});
  const TestCertificate own = intermediate.Issue({.name = "n1"});
  const TlsOptions options =
      WriteTestFiles("n1", own, TestCertificate::NewCa("other", absl::Hours(1)).pem() + ca_.pem());
  EXPECT_THAT(LoadError(options), HasSubstr("any intermediates after"));
  WriteTestFile(options.certificate, own.pem() + intermediate.pem());
  const TlsState state = TlsContext::Load(options).value()->state();
  EXPECT_NEAR(HoursUntil(state.certificate_expires), 5, 0.1);
  EXPECT_NEAR(absl::ToDoubleHours(state.certificate_lifetime), 6, 0.1);
  EXPECT_NEAR(HoursUntil(state.ca_expires), 48, 0.1);
  EXPECT_NEAR(absl::ToDoubleHours(state.ca_lifetime), 49, 0.1);
}

TEST_F(TlsContextTest, AReloadWaitsUntilTheFilesAreValidTogether) {
  const std::shared_ptr<TlsContext> context = TlsContext::Load(options_).value();
  const std::shared_ptr<const TlsCredentials> first = context->credentials();
  context->Reload();
  EXPECT_EQ(context->credentials(), first);

  const TestCertificate next = ca_.Issue({.name = "n1", .ends = absl::Hours(30)});
  WriteTestFile(options_.certificate, next.pem());
  for (int i = 0; i < 2; ++i) {
    context->Reload();
    EXPECT_THAT(context->state().reload_error.ToString(), HasSubstr("does not match"));
    EXPECT_EQ(context->credentials(), first);
  }
  WriteTestFile(options_.key, next.key_pem());
  context->Reload();
  EXPECT_EQ(context->state().reload_error, absl::OkStatus());
  EXPECT_EQ(context->state().reloads, 1U);
  EXPECT_NEAR(HoursUntil(context->state().certificate_expires), 30, 0.1);
}

TEST_F(TlsContextTest, RestoringAFileClearsTheReloadError) {
  const std::shared_ptr<TlsContext> context = TlsContext::Load(options_).value();
  std::filesystem::remove(options_.ca);
  context->Reload();
  EXPECT_THAT(context->state().reload_error.ToString(), HasSubstr("cannot be read"));
  WriteTestFile(options_.ca, ca_.pem());
  context->Reload();
  EXPECT_EQ(context->state().reload_error, absl::OkStatus());
  EXPECT_EQ(context->state().reloads, 0U);
}

// Kubernetes updates a mounted secret this way.
TEST_F(TlsContextTest, AReloadFollowsASwappedDirectoryLink) {
  namespace fs = std::filesystem;
  const std::string link = options_.ca + ".data";
  fs::create_symlink(fs::path(options_.ca).parent_path(), link);
  const std::shared_ptr<TlsContext> context =
      TlsContext::Load({link + "/tls.crt", link + "/tls.key", link + "/ca.crt", "n1"}).value();
  const TlsOptions next = WriteTestFiles("n1", ca_.Issue({.name = "n1", .ends = absl::Hours(30)}), ca_.pem());
  fs::create_symlink(fs::path(next.ca).parent_path(), link + ".new");
  fs::rename(link + ".new", link);
  context->Reload();
  EXPECT_NEAR(HoursUntil(context->state().certificate_expires), 30, 0.1);
}

}  // namespace
}  // namespace troupe
