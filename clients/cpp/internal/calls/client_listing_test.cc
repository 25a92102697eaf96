// Ranges and snapshots in the client's listings, against scripted nodes.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "clients/cpp/client.h"
#include "clients/cpp/tests/coordination_fixtures.h"

namespace troupe {
namespace {

// One scan of a node: its messages, and how it ends.
struct ScriptedScan {
  std::vector<std::string> messages;
  grpc::StatusCode end = grpc::OK;
};

class ListingTest : public SingleNodeTest {
 protected:
  void Script(const std::vector<ScriptedScan>& scans) {
    node_.scan.Set([scans, first = node_.scan.Requests().size()](size_t number, const auto&, auto& writer) {
      const ScriptedScan& scan = scans.at(number - first);
      for (const std::string& text : scan.messages) {
        kv::v1::ScanResponse response;
        Parse(text, response);
        writer.Write(response);
      }
      return grpc::Status(scan.end, "scripted");
    });
  }
  absl::Status Scan(const KvApi::ScanQuery& query, const std::vector<ScriptedScan>& scans) {
    keys_.clear();
    Script(scans);
    const auto collect = [this](const KvApi::KeyValue& entry) {
      keys_ += entry.key;
      return true;
    };
    return client_.Scan(query, collect, kPatient);
  }

  const KvApi::KeyRange range_{.from = "a", .to = "x", .reverse = true};
  std::string keys_;
};

TEST_F(ListingTest, AListSendsItsRange) {
  node_.list.Set(Answers("entries { key: 'k' }"));
  EXPECT_TRUE(client_.List({}, kPatient).ok());
  EXPECT_EQ(client_.List({.range = range_}, kPatient).value().entries.size(), 1);
  EXPECT_FALSE(node_.list.Requests().front().has_range());
  EXPECT_EQ(node_.list.Requests().back().range().ShortDebugString(), R"(from_key: "a" to_key: "x" reverse: true)");
}

TEST_F(ListingTest, AScanWithoutAnyMessageSucceeds) { EXPECT_EQ(Scan({}, {ScriptedScan()}), absl::OkStatus()); }

TEST_F(ListingTest, AReverseScanResumesBelowItsLastKeyInTheSameRange) {
  EXPECT_TRUE(Scan({.range = range_}, {{{"entries { key: 'd' } entries { key: 'c' }"}, grpc::ABORTED},
                                       {{"entries { key: 'b' }"}, grpc::OK}})
                  .ok());
  EXPECT_EQ(keys_, "dcb");
  const std::vector<kv::v1::ScanRequest> requests = node_.scan.Requests();
  ASSERT_EQ(requests.size(), 2);
  EXPECT_EQ(requests[1].after(), "c");
  EXPECT_EQ(requests[1].range().DebugString(), requests[0].range().DebugString());
}

TEST_F(ListingTest, AScanResumesWhenLeadersChangeBetweenTwoKeys) {
  const ScriptedScan lost = {{}, grpc::ABORTED};
  EXPECT_EQ(Scan({}, {lost, {{"entries { key: 'a' }"}, grpc::ABORTED}, lost, {{"entries { key: 'b' }"}, grpc::OK}}),
            absl::OkStatus());
  EXPECT_EQ(keys_, "ab");
}

TEST_F(ListingTest, AScanNeverContinuesOnAnotherSnapshot) {
  for (const grpc::StatusCode end : {grpc::ABORTED, grpc::UNAVAILABLE, grpc::CANCELLED}) {
    const absl::Status status = Scan({.snapshot = true}, {{{"snapshot: true entries { key: 'a' }"}, end},
                                                          {{"snapshot: true entries { key: 'b' }"}, grpc::OK}});
    EXPECT_TRUE(absl::IsAborted(status)) << status;
    EXPECT_EQ(keys_, "a");
  }
  EXPECT_TRUE(node_.scan.Requests().back().snapshot());
}

TEST_F(ListingTest, ASnapshotIsRetriedBeforeItsFirstKey) {
  EXPECT_TRUE(Scan({.snapshot = true},
                   {{{"snapshot: true"}, grpc::CANCELLED}, {{"snapshot: true entries { key: 'a' }"}, grpc::OK}})
                  .ok());
  EXPECT_EQ(keys_, "a");
}

TEST_F(ListingTest, AnInterruptedCountStartsAgainUpToThreeTimes) {
  const ScriptedScan lost = {{"count: 5"}, grpc::ABORTED};
  Script({lost, lost, {{"count: 5", "count: 2", "entries { key: 'from an older node' }"}}});
  EXPECT_EQ(client_.Count({.snapshot = true}, nullptr, kPatient).value(), 8U);
  EXPECT_TRUE(node_.scan.Requests().back().count_only());
  Script({lost, lost, lost});
  EXPECT_TRUE(absl::IsAborted(client_.Count({}, nullptr, kPatient).status()));
}

}  // namespace
}  // namespace troupe
