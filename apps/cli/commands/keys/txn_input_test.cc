#include "apps/cli/commands/keys/txn_input.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

std::string Describe(const std::vector<Txn::Operation>& operations) {
  constexpr const char* kKinds[] = {"get", "put", "delete", "delete-prefix", "increment"};
  std::string text;
  for (const Txn::Operation& each : operations) {
    absl::StrAppend(&text, kKinds[static_cast<int>(each.kind)], "(", each.key, ",", each.value, ",",
                    absl::FormatDuration(each.ttl), ",", each.lease, ",", each.by, ") ");
  }
  return text;
}

// The transaction as text, or the error message.
std::string Describe(const absl::StatusOr<Txn>& txn) {
  if (!txn.ok()) return std::string(txn.status().message());
  constexpr const char* kRelations[] = {"=", "!=", "<", ">"};
  std::string text;
  for (const Txn::Compare& each : txn->compares()) {
    constexpr const char* kTargets[] = {"v", "", "n"};
    absl::StrAppend(&text, each.key, kRelations[static_cast<int>(each.relation)], kTargets[each.target.index()],
                    std::visit([](const auto& target) { return absl::StrCat(target); }, each.target), " ");
  }
  return absl::StrCat(text, "? ", Describe(txn->success()), ": ", Describe(txn->failure()));
}

std::string FromFlags(const std::vector<std::string>& flags) {
  Statement words = {{"txn"}};
  for (const std::string& flag : flags) words.push_back({flag});
  const auto read_value = [](const Word& word) { return word.text == "@f" && !word.literal ? "file" : word.text; };
  return Describe(ParseTxnFlags(ParseArguments(words, Settings(), Source::kShell).value(), read_value));
}

std::string FromJson(const std::string& json) {
  std::istringstream in(json);
  return Describe(ParseTxnJson(in));
}

constexpr char kEveryStep[] =
    "a=x y b>v18446744073709551615 c!=v0 d=v0 e<\xff f!=v3 ? put(a,1;2,1m,0,0) put(b,,0,26,0) increment(c,,0,0,-3) "
    "increment(c,,0,0,1) delete-prefix({t},,0,0,0) : get(a,,0,0,0) delete(b,,0,0,0) ";

TEST(TxnInputTest, FlagsExpressEveryComparisonAndOperation) {
  EXPECT_EQ(FromFlags({"--if=value a = 'x y'", "--else=get a", "--if=version b > 18446744073709551615", "--if=exists c",
                       "--if=missing d", "--if=value e < \\xff", "--if=version f != 3", "--then=set a 1;2 --ttl 1m",
                       "--then=set b '' --lease=000000000000001a", "--then=incr c -3", "--then=incr c",
                       "--then=del --prefix {t}", "--else=delete b"}),
            kEveryStep);
  EXPECT_EQ(FromFlags({"--if=value a == @f", "--then=set a @f", "--else=set a '@f'"}),
            "a=file ? put(a,file,0,0,0) : put(a,@f,0,0,0) ");
}

TEST(TxnInputTest, JsonExpressesTheSame) {
  EXPECT_EQ(FromJson("\xef\xbb\xbf"
                     R"({"else": [{"op": "get", "key_base64": "YQ=="}, {"op": "del", "key": "b", "prefix": false}],
      "if": [{"key": "a", "value": "x y"}, {"key": "b", "op": ">", "version": 18446744073709551615},
             {"key": "c", "exists": true}, {"key": "d", "exists": false},
             {"key": "e", "op": "<", "value": null, "value_base64": "/w=="}, {"key": "f", "op": "!=", "version": "3"}],
      "then": [{"op": "set", "key": "a", "value": "1;2", "ttl_ms": 60000.0},
               {"op": "set", "key": "b", "value": "", "lease": "000000000000001a"},
               {"op": "incr", "key": "c", "by": -3}, {"op": "incr", "key": "c"},
               {"op": "del", "key": "{t}", "prefix": true}]})"),
            kEveryStep);
}

TEST(TxnInputTest, AnIntegerIsOrderedOnlyAsANumberOrByNameAsBytes) {
  const std::string expected = "a>n-29 b<10 c=10 ? : ";
  EXPECT_EQ(FromFlags({"--if=number a > -29", "--if=bytes b < 10", "--if=value c = 10"}), expected);
  EXPECT_EQ(FromJson(R"({"if": [{"key": "a", "op": ">", "number": -29}, {"key": "b", "op": "<", "bytes": "10"},
                                {"key": "c", "value": "10"}]})"),
            expected);
  EXPECT_THAT(FromFlags({"--if=value a < -5"}), testing::HasSubstr("write number"));
  EXPECT_THAT(FromFlags({"--if=number a < 1.5"}), testing::HasSubstr("whole number"));
  EXPECT_THAT(FromJson(R"({"if": [{"key": "a", "op": ">", "value": "29"}]})"), testing::HasSubstr(R"(write "number")"));
}

TEST(TxnInputTest, FlagsThatWouldBeMisreadAreRejected) {
  const std::pair<std::string, std::string> rows[] = {
      {"--if=", "--if \"\": it is empty"},
      {"--if=a=1", "--if \"a=1\": expected value KEY = VALUE"},
      {"--if=version a =", "expected value KEY = VALUE"},
      {"--if=value a = b c", "expected value KEY = VALUE"},
      {"--if=value a >= 1", "\">=\" is not =, !=, < or >"},
      {"--if=version a = -1", "a version is a whole number"},
      {"--if=version a = 18446744073709551616", "a version is a whole number"},
      {"--if=exists a\nexists b", "several lines"},
      {"--then=set a 'b", "the quote is never closed"},
      {"--then=put a b", "starts with get, set, del or incr"},
      {"--then=set a", "VALUE is missing"},
      {"--then=set a b --if-absent", "\"--if-absent\" is not available in a transaction"},
      {"--then=set a --help", "\"--help\" is not available"},
      {"--then=set a b --ttl=1s --lease=000000000000001a", "exclude each other"},
      {"--then=set a b --lease=26", "is not a lease ID"},
      {"--then=incr a --ttl=1s", "\"--ttl\" is not available"},
      {"--then=incr a 1.5", "is not a whole number"},
      {"--else=del a b", "one key"},
      {"--else=del", "KEY is missing"},
      {"--else=del --prefix", "an empty prefix"},
      {"--else=del --prefix a --dry-run", "\"--dry-run\" is not available"},
  };
  for (const auto& [flag, message] : rows) EXPECT_THAT(FromFlags({flag}), testing::HasSubstr(message)) << flag;
}

TEST(TxnInputTest, JsonThatWouldBeMisreadIsRejected) {
  std::string many = R"({"if": [0)";
  for (int i = 0; i < 10'000; ++i) many += ",0";
  const std::pair<std::string, std::string> rows[] = {
      {"", "invalid JSON"},
      {R"({"then": []} {"if": []})", "invalid JSON"},
      {"[]", "expected a JSON object"},
      {R"({"If": []})", R"("If" is not "if", "then" or "else")"},
      {R"({"if": [], "if": []})", R"("if" is given twice)"},
      {R"({"if": 1})", R"("if" must be an array, not a number)"},
      {R"({"if": [{"key": "a", "exists": true}, []]})", R"("if", item 2: expected an object, found an array)"},
      {R"({"if": [{"key": "a", "version": null}]})", "exactly one of"},
      {R"({"if": [{"key": "a", "version": 1, "value": "b"}]})", "exactly one of"},
      {R"({"if": [{"key": "a", "version": 1, "version": 2}]})", R"("version" is given twice)"},
      {R"({"if": [{"key": "a", "version": 1.5}]})", "must be a whole number"},
      {R"({"if": [{"key": "a", "version": 9007199254740992.0}]})", "must be a whole number"},
      {R"({"if": [{"key": "a", "version": ""}]})", "must be a whole number"},
      {R"({"if": [{"key": "a", "version": 1, "op": ">="}]})", R"("op" must be =, !=, < or >)"},
      {R"({"if": [{"key": "a", "exists": true, "op": "!="}]})", R"("op" is not a field of this item)"},
      {R"({"if": [{"key": "a", "exists": "false"}]})", "must be a boolean, not a string"},
      {R"({"then": [{"op": "set", "key": "a"}]})", R"("value" is missing)"},
      {R"({"then": [{"op": "set", "key": "a", "value": 5}]})", "must be a string, not a number"},
      {R"({"then": [{"op": "set", "key": "a", "value": "", "ttl": 5}]})", R"("ttl" is not a field of this item)"},
      {R"({"then": [{"op": "set", "key": "a", "value": "", "ttl_ms": 18446744073709551615}]})", "100 years"},
      {R"({"then": [{"op": "get", "key_base64": "!"}]})", "not valid base64"},
      {R"({"then": [{"op": "get", "key": "a", "key_base64": "YQ=="}]})", "given twice"},
      {R"({"then": [{"op": "put", "key": "a", "value": ""}]})", "must be get, set, del or incr"},
      {"{\"then\": [{\"op\": \"get\", \"key\": \"\xe9\"}]}", "not UTF-8"},
      {many + "]}", "too many fields"},
      {R"({"if": )" + std::string(100, '['), "nested too deeply"},
  };
  for (const auto& [json, message] : rows) {
    EXPECT_THAT(FromJson(json), testing::HasSubstr(message)) << json.substr(0, 100);
  }
}

}  // namespace
}  // namespace troupe
