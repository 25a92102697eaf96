// tests/process/cli/tls_cli_test.py checks that other programs accept the certificates.
#include "apps/certs/certs.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>

#include "absl/strings/str_cat.h"

namespace troupe::certs {
namespace {

namespace fs = std::filesystem;
using testing::ElementsAre;
using testing::HasSubstr;
using Files = std::map<std::string, std::string>;

constexpr absl::Time kStart = absl::FromUnixSeconds(1'800'000'000);
constexpr absl::Duration kDay = absl::Hours(24);

class CertsTest : public testing::Test {
 protected:
  ~CertsTest() override { fs::remove_all(directory_); }

  // Returns the error, or the actions, as in "+ca =n1 ~admin" for created, kept and renewed.
  std::string Do(Request request, absl::Time now = kStart) {
    request.directory = directory_;
    const absl::StatusOr<std::vector<Entry>> entries = Issue(request, now);
    if (!entries.ok()) return std::string(entries.status().message());
    std::string actions;
    for (const Entry& entry : *entries) {
      const char* const sign = entry.action == CertAction::kCreated ? "+"
                               : entry.action == CertAction::kKept  ? "="
                                                                    : "~";
      absl::StrAppend(&actions, actions.empty() ? "" : " ", sign, entry.name);
      entries_[entry.name] = entry;
    }
    return actions;
  }

  Files Read() const {
    Files files;
    for (const fs::directory_entry& entry : fs::directory_iterator(directory_)) {
      std::ifstream file(entry.path());
      files[entry.path().filename()].assign(std::istreambuf_iterator<char>(file), {});
    }
    return files;
  }

  const fs::path directory_ = testing::TempDir() + "/" + testing::UnitTest::GetInstance()->current_test_info()->name();
  std::map<std::string, Entry> entries_;
};

TEST_F(CertsTest, WritesPrivateKeysAndCertificatesForTheHosts) {
  ASSERT_EQ(Do({.nodes = {"n1", "7"},
                .hosts = {"{name}.DB.example", "*.x.example", "[0::0:2]", "10.0.0.1", "localhost"},
                .users = {"Ada@example"},
                .days = 2}),
            "+ca +n1 +7 +admin +Ada@example");
  EXPECT_THAT(entries_["n1"].hosts,
              ElementsAre("n1", "n1.db.example", "*.x.example", "::2", "10.0.0.1", "localhost", "127.0.0.1", "::1"));
  EXPECT_EQ(entries_["7"].hosts.at(0), "7.db.example");
  EXPECT_THAT(entries_["admin"].hosts, ElementsAre());
  EXPECT_EQ(entries_["n1"].expires, kStart + 2 * kDay);
  EXPECT_EQ(Read().size(), 10);
  for (const auto& [name, entry] : entries_) {
    EXPECT_EQ(fs::status(entry.key_path).permissions(), fs::perms::owner_read | fs::perms::owner_write) << name;
  }
}

TEST_F(CertsTest, RefusesBadRequestsBeforeCreatingTheDirectory) {
  const std::vector<std::pair<Request, std::string>> cases = {
      {{}, "at least one node"},
      {{.nodes = {"ca"}}, "reserved"},
      {{.users = {"CA"}}, "reserved"},
      {{.nodes = {"admin"}, .renew = true}, "reserved"},
      {{.users = {"admin"}}, "--renew --user=admin"},
      {{.nodes = {"../x"}}, "not a valid node name"},
      {{.nodes = {"N1"}}, "not a valid node name"},
      {{.nodes = {""}}, "not a valid node name"},
      {{.users = {"a/b"}}, "not a valid user name"},
      {{.users = {std::string(65, 'a')}}, "not a valid user name"},
      {{.nodes = {"n1", "n1"}}, "given twice"},
      {{.nodes = {"n1"}, .users = {"N1"}}, "given twice"},
      {{.hosts = {"a"}, .users = {"u"}}, "applies to nodes"},
      {{.nodes = {"n1"}, .days = 0}, "from 1 to 3650"},
      {{.nodes = {"n1"}, .days = 3651}, "from 1 to 3650"}};
  for (const auto& [request, error] : cases) EXPECT_THAT(Do(request), HasSubstr(error));
  for (const char* host : {"", "a:7101", "a,b", "*", "*.com", "a.*.b", "1.2.3.256", "{node}.a", "a..b", "-a"}) {
    EXPECT_THAT(Do({.nodes = {"n1"}, .hosts = {host}}), HasSubstr("is not a DNS name")) << host;
  }
  EXPECT_FALSE(fs::exists(directory_));
}

TEST_F(CertsTest, ALaterRunAddsFilesAndChangesNone) {
  Do({.nodes = {"n1"}});
  const Files before = Read();
  EXPECT_EQ(Do({.nodes = {"n1", "n2"}, .users = {"bob"}}), "=ca =n1 +n2 =admin +bob");
  EXPECT_THAT(Read(), testing::IsSupersetOf(before));
}

TEST_F(CertsTest, WritesNothingIfAnExistingCertificateDoesNotFit) {
  Do({.nodes = {"n1"}, .users = {"bob"}});
  const Files before = Read();
  EXPECT_THAT(Do({.nodes = {"n2", "n1"}, .hosts = {"new"}}), HasSubstr("n1.crt is not valid for new"));
  EXPECT_THAT(Do({.nodes = {"n1"}}, kStart + 366 * kDay), HasSubstr("n1.crt has expired"));
  EXPECT_THAT(Do({.nodes = {"n2"}}, kStart + 366 * kDay), HasSubstr("--renew --user=admin"));
  EXPECT_THAT(Do({.nodes = {"n1"}, .renew = true}, kStart + 3651 * kDay), HasSubstr("ca.crt has expired"));
  EXPECT_THAT(Do({.nodes = {"bob"}, .renew = true}), HasSubstr("not a node's certificate"));
  EXPECT_THAT(Do({.users = {"n1"}, .renew = true}), HasSubstr("not a user's certificate"));
  EXPECT_EQ(Read(), before);
}

TEST_F(CertsTest, RenewalKeepsKeysAndHostsAndEndsWithTheCa) {
  Do({.nodes = {"n1", "n2"}, .hosts = {"old"}});
  Files before = Read();
  EXPECT_EQ(Do({.nodes = {"n1"}, .hosts = {"new"}, .users = {"admin"}, .renew = true}, kStart + 3600 * kDay),
            "=ca ~n1 ~admin");
  EXPECT_THAT(entries_["n1"].hosts, testing::IsSupersetOf({"old", "new"}));
  EXPECT_EQ(entries_["n1"].expires, entries_["ca"].expires);
  for (const auto& [name, text] : Read())
    EXPECT_EQ(text != before[name], name == "n1.crt" || name == "admin.crt") << name;
}

TEST_F(CertsTest, RenewingANodeRenewsTheAdministratorWhenThatIsDue) {
  Do({.nodes = {"n1"}});
  const Request renew = {.nodes = {"n1"}, .renew = true};
  EXPECT_EQ(Do(renew, kStart + 100 * kDay), "=ca ~n1 =admin");
  EXPECT_EQ(Do({.nodes = {"n1"}, .days = 1, .renew = true}, kStart + 350 * kDay), "=ca ~n1 =admin");
  EXPECT_EQ(Do(renew, kStart + 350 * kDay), "=ca ~n1 ~admin");
  EXPECT_EQ(entries_["admin"].expires, entries_["n1"].expires);
  fs::remove(directory_ / "admin.key");
  EXPECT_EQ(Do(renew, kStart + 700 * kDay), "=ca ~n1 =admin");
}

TEST_F(CertsTest, RenewalUnderANewCaReplacesTheKeysEvenAfterAKilledRun) {
  Do({.nodes = {"n1"}, .hosts = {"old"}});
  const Files before = Read();
  fs::remove(directory_ / "ca.key");
  fs::remove(directory_ / "ca.crt");
  const Request renew = {.nodes = {"n1"}, .users = {"admin"}, .renew = true};
  EXPECT_EQ(Do(renew), "+ca ~n1 ~admin");
  for (const auto& [name, text] : Read()) EXPECT_TRUE(text != before.at(name)) << name;
  // As if the run had been killed between the key and the certificate.
  std::ofstream(directory_ / "n1.crt") << before.at("n1.crt");
  EXPECT_EQ(Do(renew), "=ca ~n1 ~admin");
  EXPECT_TRUE(Read().at("n1.key") != before.at("n1.key"));
  EXPECT_EQ(Do({.nodes = {"n1"}, .hosts = {"old"}}), "=ca =n1 =admin");
}

TEST_F(CertsTest, CompletesARunThatWasKilledAfterAnyFile) {
  const std::vector<std::string> order = {"ca.key", "ca.crt", "n1.key", "n1.crt", "admin.key", "admin.crt"};
  Do({.nodes = {"n1"}});
  for (size_t written = 0; written < order.size(); ++written) {
    for (size_t i = written; i < order.size(); ++i) fs::remove(directory_ / order[i]);
    const Files before = Read();
    std::ofstream(directory_ / ".troupe-certs.tmp") << "half a file";
    EXPECT_THAT(Do({.nodes = {"n1"}}), testing::EndsWith("+admin"));
    EXPECT_THAT(Read(), testing::AllOf(testing::IsSupersetOf(before), testing::SizeIs(order.size())));
    EXPECT_EQ(Do({.nodes = {"n1"}}), "=ca =n1 =admin");
  }
}

TEST_F(CertsTest, NeverReplacesADamagedOrIncompleteCa) {
  Do({.nodes = {"n1"}});
  fs::copy(directory_ / "n1.key", directory_ / "ca.key", fs::copy_options::overwrite_existing);
  EXPECT_THAT(Do({.nodes = {"n2"}}), HasSubstr("ca.key does not belong"));
  std::ofstream(directory_ / "ca.key") << "damaged";
  EXPECT_THAT(Do({.nodes = {"n2"}}), HasSubstr("ca.key holds no unencrypted key"));
  fs::remove(directory_ / "ca.key");
  EXPECT_THAT(Do({.nodes = {"n2"}}), HasSubstr("has no ca.key"));
  fs::remove(directory_ / "ca.crt");
  EXPECT_THAT(Do({.nodes = {"n2"}}), HasSubstr("admin.crt is from another CA"));
  EXPECT_EQ(Read().size(), 4);
}

}  // namespace
}  // namespace troupe::certs
