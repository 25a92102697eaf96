// Replicas cut their batches differently, so one may take the short way for a request while another takes the long one.
#include <string>
#include <tuple>
#include <vector>

#include "gtest/gtest.h"
#include "kvstore/replica/commands/command.h"
#include "kvstore/replica/commands/judge.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe {
namespace {

constexpr ShardId kShard = 2;

auto FieldsOf(const KeyWrite& write) {
  return std::tie(write.key, write.value, write.revision, write.expires, write.former_expires, write.kind);
}

std::string Encoded(const WriteOutcome& outcome) {
  internal::v1::ShardWriteOutcome encoded;
  EncodeOutcome(outcome, encoded);
  return encoded.SerializeAsString();
}

TEST(BlindOverwriteTest, GivesTheSameWritesAndOutcomesAsEvaluation) {
  for (const bool atomic : {false, true}) {
    WriteKeys request{.writes = {{"a", "1"}, {"a", ""}, {.key = "b", .value = "2", .kind = SystemKind::kActor}},
                      .all_or_none = atomic};
    KeyRecords records;
    ASSERT_TRUE(IsBlindOverwrite(request, records));
    uint64_t expected_revision = 7, revision = 7;
    std::vector<KeyWrite> expected_writes, writes;
    const auto expected = Judge(kShard, request, /*clock=*/1000, records, expected_revision, expected_writes);
    const auto outcomes = OverwriteBlindly(kShard, request, revision, writes);
    EXPECT_EQ(revision, expected_revision);
    for (size_t i = 0; i < request.writes.size(); ++i) {
      EXPECT_EQ(FieldsOf(writes.at(i)), FieldsOf(expected_writes.at(i)));
      EXPECT_EQ(Encoded(outcomes.at(i)), Encoded(expected.at(i)));
    }
  }
}

TEST(BlindOverwriteTest, IsOnlyForPlainSetsOfKeysThatNobodyLooksAt) {
  const std::vector<WriteKey> others = {{.key = "delete"},
                                        {.key = "a", .value = "", .condition = Condition::IfAbsent()},
                                        {.key = "a", .value = "", .add = 1},
                                        {.key = "a", .value = "", .return_previous = true},
                                        {.key = "a", .value = "", .ttl_ms = 1},
                                        {.key = "a", .value = "", .keeps_value = true},
                                        {.key = "a", .value = "", .restored_version = 1},
                                        {.key = "a", .value = "", .lease = 1},
                                        {.key = "a", .value = "", .stamped = true},
                                        {.key = "a", .value = "", .step = {TxnStep::Role::kOnFailure}},
                                        {.key = "a", .value = "", .hashed_bytes = 1},
                                        {.key = "read", .value = ""}};
  KeyRecords records;
  records[std::string("read")] = std::nullopt;
  for (size_t i = 0; i < others.size(); ++i) {
    EXPECT_FALSE(IsBlindOverwrite({.writes = {{"plain", ""}, others[i]}}, records)) << i;
  }
}

}  // namespace
}  // namespace troupe
