// import --format=etcd and consul. tests/process/backup/etcd_import_test.py runs the first with the real etcdctl.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <sstream>
#include <string>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "apps/cli/fake_actor_api.h"
#include "apps/cli/fake_api.h"
#include "apps/cli/fake_placement_api.h"
#include "apps/cli/shell/session.h"
#include "kvstore/etcd/snapshot/bolt_writer.h"

namespace troupe {
namespace {

using std::string_literals::operator""s;
using testing::AllOf;
using testing::EndsWith;
using testing::HasSubstr;

// Captured from etcdctl 3.4.23.
constexpr char kCaptured[] =
    R"({"header":{"cluster_id":9069719050950504815,"member_id":8272619521489674912,"revision":6,"raft_term":2},)"
    R"("kvs":[)"
    R"({"key":"YXBwL2VtcHR5","create_revision":3,"mod_revision":3,"version":1},)"
    R"({"key":"YXBwL21vZGU=","create_revision":2,"mod_revision":2,"version":1,"value":"ZmFzdA=="},)"
    R"({"key":"YXBwL3Nlc3Npb24=","create_revision":5,"mod_revision":5,"version":1,"value":"eA==",)"
    R"("lease":2495173152513120009},)"
    R"({"key":"YXBwL8Op","create_revision":6,"mod_revision":6,"version":1,"value":"R3LDvMOfZQ=="},)"
    R"({"key":"YXBwL//+","create_revision":4,"mod_revision":4,"version":1,"value":"AP8K"}],"count":5})";

std::string EntryOf(const std::string& key, const std::string& value) {
  return absl::StrCat(R"({"key":")", absl::Base64Escape(key), R"(","value":")", absl::Base64Escape(value), R"("})");
}

std::string ResponseOf(const std::string& entries, const std::string& more_fields = "") {
  return absl::StrCat(R"({"header":{"cluster_id":1},"kvs":[)", entries, "]", more_fields, "}\n");
}

// The end of Import's result after it has written keys from etcd.
const std::string kNativeKeysNote =
    "note: these are native keys, which etcd's clients do not see; for those, add --keyspace=default\n|0";

class EtcdImportTest : public testing::Test {
 protected:
  // Output, error output and exit code, with a | between them.
  std::string Import(const std::string& input, const std::string& flags = "--format=etcd") {
    std::istringstream in(input);
    return Import(in, flags);
  }

  std::string Import(std::istream& in, const std::string& flags) {
    std::ostringstream out, err;
    Console console{.out = out, .err = err, .values = &in};
    Session session({api_, actors_, placement_}, console, Settings());
    const int code = static_cast<int>(session.ExecuteText("import - " + flags));
    return absl::StrCat(out.str(), "|", err.str(), "|", code);
  }

  std::map<std::string, std::string> TakeKeys() {
    std::map<std::string, std::string> keys;
    for (const auto& [key, entry] : std::exchange(api_.entries, {})) keys[key] = entry.value;
    return keys;
  }

  FakeApi api_;
  FakeActorApi actors_;
  FakePlacementApi placement_;
};

TEST_F(EtcdImportTest, WritesAnyBytesAndNamesTheKeysWithALease) {
  const std::map<std::string, std::string> expected = {
      {"app/empty", ""}, {"app/mode", "fast"}, {"app/é", "Grüße"}, {"app/\xff\xfe", "\0\xff\n"s}};
  const std::string edited = "\xef\xbb\xbf" + absl::StrReplaceAll(kCaptured, {{",", ",\r\n  "}}) + "\r\n\r\n";
  for (const std::string& input : {std::string(kCaptured), edited}) {
    EXPECT_EQ(
        Import(input),
        "OK  4 keys written; skipped 1 key with a lease\n|skipped \"app/session\": it has a lease\n" + kNativeKeysNote);
    EXPECT_EQ(TakeKeys(), expected);
  }
  EXPECT_EQ(Import(R"({"header":{"revision":1}})"), "OK  0 keys written\n||0");
  EXPECT_EQ(Import(ResponseOf(R"({"key":"aw==","value":"dg==","lease":"0"})")),
            "OK  1 key written\n|" + kNativeKeysNote);
}

// Stands in for /dev/zero: `start`, and then far more zeros than an import may read.
class ZeroStream : public std::streambuf {
 public:
  explicit ZeroStream(std::string start) : piece_(std::move(start)) { piece_.resize(1 << 20); }
  int mebibytes_read() const { return mebibytes_; }

 private:
  int_type underflow() override {
    if (mebibytes_ == 100) return traits_type::eof();
    if (mebibytes_++ == 1) piece_.assign(piece_.size(), '\0');
    setg(piece_.data(), piece_.data(), piece_.data() + piece_.size());
    return traits_type::to_int_type(piece_[0]);
  }

  std::string piece_;
  int mebibytes_ = 0;
};

TEST_F(EtcdImportTest, AnEndlessStreamIsRefusedEarlyInEveryFormat) {
  for (const auto& [format, most_mebibytes] : {std::pair{"etcd", 1}, {"consul", 1}, {"jsonl", 9}}) {
    ZeroStream zeros("");
    std::istream in(&zeros);
    EXPECT_THAT(Import(in, "--format="s + format), HasSubstr("error: "));
    EXPECT_LE(zeros.mebibytes_read(), most_mebibytes) << format;
  }
}

TEST_F(EtcdImportTest, TheHeaderOfASnapshotBoundsWhatIsCopied) {
  ZeroStream zeros(etcd::bolt::Writer({.pages = 4, .root = 3}).TakeOutput());
  std::istream in(&zeros);
  EXPECT_THAT(Import(in, "--format=etcd"), AllOf(HasSubstr("much longer than its header says"), EndsWith("|2")));
  EXPECT_LE(zeros.mebibytes_read(), 33);
}

TEST_F(EtcdImportTest, EveryTruncationIsAnError) {
  const std::string whole = kCaptured;
  for (size_t size = 1; size < whole.size(); ++size) {
    ASSERT_THAT(Import(whole.substr(0, size)), AllOf(HasSubstr("the input is truncated"), EndsWith("|2"))) << size;
  }
  EXPECT_TRUE(api_.entries.empty());
}

TEST_F(EtcdImportTest, OtherInputIsRefusedWithItsCause) {
  const std::string entry = EntryOf("k", "v");
  const std::pair<std::string, const char*> rows[] = {
      {"", "the input is empty"},
      {"app/mode\nfast\n", "-w json"},
      {"\xff\xfe{\0"s, "UTF-16"},
      {R"({"key":"k","value":"v"})", R"(expected "kvs", found "key")"},
      {"{}", R"("header" is missing)"},
      {R"({"header":{},"count":5})", "--count-only"},
      {R"({"header":{},"kvs":{}})", "must be an array"},
      {ResponseOf(entry, R"(,"more":true)"), "--limit"},
      {ResponseOf(entry, R"(,"kvs":[])"), "given twice"},
      {ResponseOf(entry) + ResponseOf(entry), "more text follows"},
      {ResponseOf(entry) + "\0x"s, "more text follows"},
      {ResponseOf(R"({"key":"aw==","version":1})"), "--keys-only"},
      {ResponseOf(entry + ",7"), "after 1 key: expected an object, found a number"},
      {ResponseOf(R"({"value":"dg=="})"), R"("key" is missing)"},
      {ResponseOf(R"({"key":"aw==","value":"yes"})"), R"("value" is not valid base64)"},
      {ResponseOf(R"({"key":"aw==","Value":"dg=="})"), R"("Value" is not a field of etcd)"},
      {ResponseOf(std::string(100, '[')), "nested too deeply"},
  };
  for (const auto& [input, cause] : rows) EXPECT_THAT(Import(input), AllOf(HasSubstr(cause), EndsWith("|2")));
  EXPECT_TRUE(api_.entries.empty());
  EXPECT_EQ(Import(ResponseOf(R"({"key":"aw=="})"), "--format=etcd --allow-empty"),
            "OK  1 key written\n|" + kNativeKeysNote);
}

TEST_F(EtcdImportTest, KeysBeyondALimitAreNamedAndTheOthersAreWritten) {
  const std::string entries = absl::StrCat(EntryOf("large", std::string((1 << 20) + 1, 'v')), ",",
                                           EntryOf(std::string(4097, 'k'), "v"), ",", EntryOf("z", "v"));
  EXPECT_THAT(Import(ResponseOf(entries)), AllOf(HasSubstr("skipped \"large\": "), HasSubstr("skipped \"kkk"),
                                                 EndsWith("error: 2 keys are beyond a limit; 1 key written\n|5")));
  EXPECT_EQ(api_.entries.size(), 1);
}

TEST_F(EtcdImportTest, AnEntryIsLimitedButTheInputIsNot) {
  std::string entries = EntryOf("k", "v");
  for (int i = 0; i < 2000; ++i) absl::StrAppend(&entries, ",", EntryOf(absl::StrCat(i), std::string(3300, 'v')));
  ASSERT_GT(entries.size(), 8 << 20);
  EXPECT_EQ(Import(ResponseOf(entries)), "OK  2,001 keys written\n|" + kNativeKeysNote);
  EXPECT_THAT(Import(ResponseOf(entries), ""), HasSubstr("add --format=etcd"));
  EXPECT_THAT(Import(ResponseOf(EntryOf("k", std::string(7 << 20, 'v')))),
              EndsWith("error: an entry has more than 8,388,608 bytes\n|5"));
}

TEST_F(EtcdImportTest, WithoutTheFlagTheErrorNamesIt) {
  for (const std::string& input : {std::string(kCaptured), absl::StrReplaceAll(kCaptured, {{"{", "{\n  "}})}) {
    EXPECT_EQ(Import(input, ""), "|error: the input is the output of etcdctl; add --format=etcd\n|2");
  }
}

TEST_F(EtcdImportTest, AFailedWriteEndsTheImport) {
  api_.failure = absl::UnavailableError("no leader");
  EXPECT_THAT(Import(ResponseOf(EntryOf("k", "v"))), EndsWith("error: \"k\": no leader\n|4"));
}

using ConsulImportTest = EtcdImportTest;

// In the layout of `consul kv export`.
constexpr char kConsulExport[] =
    "[\n\t{\n\t\t\"key\": \"app/\",\n\t\t\"flags\": 0,\n\t\t\"value\": \"\"\n\t},\n"
    R"({"key":"app/port","flags":0,"value":"ODA4MA=="},{"key":"a\u0026é","flags":18446744073709551615,"value":"AP8K"}])";

TEST_F(ConsulImportTest, DecodesTheValuesAndNamesTheKeysWithFlags) {
  const std::map<std::string, std::string> expected = {{"app/", ""}, {"app/port", "8080"}, {"a&é", "\0\xff\n"s}};
  for (const std::string& input : {kConsulExport + "\n"s, "\xef\xbb\xbf"s + kConsulExport}) {
    EXPECT_EQ(Import(input, "--format=consul"),
              "OK  3 keys written\n|warning: \"a&é\" is imported without its flags\n|0");
    EXPECT_EQ(TakeKeys(), expected);
  }
  EXPECT_EQ(Import("[]\n", "--format=consul"), "OK  0 keys written\n||0");
}

TEST_F(ConsulImportTest, ReadsTheResponseOfTheHttpApi) {
  EXPECT_THAT(Import(R"([{"LockIndex":0,"Key":"a","Flags":0,"Value":null,"CreateIndex":1,"ModifyIndex":2},)"
                     R"({"Key":"lock","Value":"eA==","Session":"adf4238a"}])",
                     "--format=consul"),
              EndsWith("skipped \"lock\": it has a lease\n|0"));
  EXPECT_EQ(TakeKeys(), (std::map<std::string, std::string>{{"a", ""}}));
}

TEST_F(ConsulImportTest, OtherInputIsRefusedWithItsCause) {
  const std::pair<std::string, const char*> rows[] = {
      {kCaptured, "expected a JSON array, found an object; --format=consul reads"},
      {"null", "found null"},
      {"[][]", "more text follows"},
      {R"(["app/port"])", "expected an object, found a string"},
      {R"([{"key":7,"value":""}])", "not a string"},
      {R"([{"key":"k"}])", R"("value" is missing)"},
      {R"([{"key":"k","value":8080}])", "not valid base64"},
      {R"([{"key":"k","value":"yes"}])", "not valid base64"},
      {R"([{"key":"k","value":"","Value":""}])", "given twice"},
      {R"([{"key":"k","value":"fast","ttl_ms":5}])", "not a field of Consul"},
      {R"([{"key":"k","value":"","namespace":"a"},{"key":"k","value":"","namespace":"b"}])", "another namespace"},
  };
  for (const auto& [input, cause] : rows) {
    EXPECT_THAT(Import(input, "--format=consul"), AllOf(HasSubstr(cause), EndsWith("|2")));
  }
  const std::string whole = kConsulExport;
  for (size_t size = 1; size < whole.size(); ++size) {
    ASSERT_THAT(Import(whole.substr(0, size), "--format=consul"), HasSubstr("the input is truncated")) << size;
  }
  EXPECT_TRUE(api_.entries.empty());
}

TEST_F(ConsulImportTest, WithoutTheFlagNoBase64IsStoredAsText) {
  EXPECT_EQ(Import(kConsulExport, ""), "|error: the input is an export of Consul; add --format=consul\n|2");
  EXPECT_THAT(Import(R"({"key":"app/port","flags":0,"value":"ODA4MA=="})", ""), HasSubstr("--format=consul"));
  EXPECT_THAT(Import(R"({"key":"aw==","mod_revision":2,"value":"dg=="})", ""), HasSubstr("--format=etcd"));
  EXPECT_TRUE(api_.entries.empty());
  EXPECT_THAT(Import(R"({"key":"app/port","flags":0,"value_base64":"ODA4MA=="})", ""), EndsWith("|0"));
  EXPECT_EQ(api_.entries["app/port"].value, "8080");
}

}  // namespace
}  // namespace troupe
