// The TLS and token settings, and how the CLI reports refusals and warnings.
#include "apps/cli/shell/credentials.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <map>
#include <sstream>

#include "apps/cli/fake_actor_api.h"
#include "apps/cli/fake_api.h"
#include "apps/cli/fake_placement_api.h"
#include "apps/cli/shell/session.h"

namespace troupe {
namespace {

using testing::AllOf;
using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;

std::string ErrorOf(const Credentials& credentials) { return LoadCredentials(credentials).status().ToString(); }

std::string FileWith(const std::string& text) {
  std::string path = testing::TempDir() + "/token";
  std::ofstream(path) << text;
  return path;
}

TEST(CredentialsTest, FlagsOverrideVariables) {
  const std::map<std::string, const char*> variables = {{"TROUPE_TLS_CA", "a"},
                                                        {"TROUPE_TLS_CERT", "b"},
                                                        {"TROUPE_TLS_KEY", "c"},
                                                        {"TROUPE_TOKEN_FILE", "d"},
                                                        {"TROUPE_TOKEN", "e"}};
  const auto settings = SettingsFromEnvironment(
      [&](const char* name) { return variables.contains(name) ? variables.at(name) : nullptr; }, false);
  EXPECT_THAT(settings->credentials, testing::FieldsAre("a", "b", "c", "d", "e"));
  const Statement words = {{"--tls-ca="}, {"--tls-cert=B"}, {"--tls-key"}, {"C"}, {"status"}, {"--token-file=D"}};
  EXPECT_THAT(ParseArguments(words, *settings, Source::kShell)->settings.credentials,
              testing::FieldsAre("", "B", "C", "D", "e"));
}

TEST(CredentialsTest, TheTokenFileComesFirstAndLosesItsLineEnd) {
  EXPECT_EQ(LoadCredentials({.token_file = FileWith("\xef\xbb\xbfone\r\n"), .token = "two"})->token, "one");
  EXPECT_EQ(LoadCredentials({.token = "two\n"})->token, "two");
}

TEST(CredentialsTest, ErrorsNameTheCauseAndNoSecret) {
  const auto says = [](const char* cause) { return AllOf(HasSubstr(cause), Not(HasSubstr("hunter2"))); };
  EXPECT_THAT(ErrorOf({.token_file = "hunter2"}), says("cannot read the token file: No such file"));
  EXPECT_THAT(ErrorOf({.token_file = FileWith("\n")}), says("the token is empty"));
  EXPECT_THAT(ErrorOf({.token_file = FileWith("hunter2\nhunter2")}), says("a line break"));
  EXPECT_THAT(ErrorOf({.token_file = FileWith(std::string(100'000, 'a'))}), says("too long"));
  EXPECT_THAT(ErrorOf({.token = "hunter2\xc3\xa9"}), says("printable ASCII"));
  EXPECT_THAT(ErrorOf({.tls_cert = "a"}), says("--tls-cert and --tls-key go together"));
  EXPECT_THAT(ErrorOf({.tls_ca = FileWith("hunter2")}), says("has no PEM certificate"));
  EXPECT_THAT(ErrorOf({.tls_ca = "-----BEGIN hunter2"}), says("not its content"));
  EXPECT_THAT(ErrorOf({.tls_ca = testing::TempDir()}), says("not a regular file"));
  for (const Statement& words : {Statement{{"--token"}, {"hunter2"}, {"status"}}, Statement{{"--token=hunter2"}}}) {
    EXPECT_THAT(ParseArguments(words, {}, Source::kShell).status().ToString(), says("use --token-file"));
  }
}

class RefusalTest : public testing::Test {
 protected:
  // Returns "stdout|stderr|exit code".
  std::string Do(std::string_view commands, const Credentials& credentials = {}) {
    std::ostringstream out, err;
    Console console{.out = out, .err = err};
    Session session({api_, actors_, placement_}, console, Settings{.credentials = credentials});
    const int code = static_cast<int>(session.ExecuteText(commands));
    return out.str() + "|" + err.str() + "|" + std::to_string(code);
  }

  FakeApi api_;
  FakeActorApi actors_;
  FakePlacementApi placement_;
};

TEST_F(RefusalTest, ADeniedWriteIsNotOfUnknownOutcome) {
  api_.failure = absl::PermissionDeniedError("not yours");
  EXPECT_EQ(Do("set a 1"), "|error: not yours\n  troupe auth whoami shows your permissions\n|5");
}

TEST_F(RefusalTest, TheRemedyDependsOnTheCredentialsAndWaitingStops) {
  api_.failure = absl::UnauthenticatedError("who?");
  EXPECT_THAT(Do("status --wait=healthy --timeout=1h"), AllOf(HasSubstr("give --tls-ca=FILE"), EndsWith("|5")));
  EXPECT_THAT(Do("get a", {.tls_ca = "ca"}), HasSubstr("give --tls-cert=FILE"));
  EXPECT_EQ(Do("get a", {.tls_cert = "crt"}), "|error: who?\n|5");
  EXPECT_THAT(Do("get a", {.token = "t"}), HasSubstr("auth token create"));
}

TEST_F(RefusalTest, StatusShowsTheTlsModeAndWarningsAndStillSucceeds) {
  api_.status.healthy = true;
  api_.status.node.tls_mode = "transitional";
  api_.status.warnings = {{"n1 \x1b accepts plaintext", "require TLS"}};
  EXPECT_THAT(Do("status"), AllOf(HasSubstr(", TLS transitional, "),
                                  EndsWith("Warning    n1 \\x1b accepts plaintext\n  remedy   require TLS\n||0")));
  EXPECT_THAT(Do("status -o json"),
              AllOf(HasSubstr(R"("tls_mode":"transitional")"), HasSubstr(R"("problems":[])"), EndsWith("||0"),
                    HasSubstr(R"("warnings":[{"summary":"n1 \u001b accepts plaintext","remedy":"require TLS"}])")));
}

}  // namespace
}  // namespace troupe
