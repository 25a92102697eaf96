// The client's transactions, range deletes and watches, against scripted nodes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "clients/cpp/boot_clock.h"
#include "clients/cpp/client.h"
#include "clients/cpp/tests/coordination_fixtures.h"

namespace troupe {
namespace {

using absl::StatusCode;
using testing::ElementsAre;

void Send(FakeCoordinationNode::WatchWriter& writer, const std::string& text) {
  kv::v1::WatchResponse response;
  Parse(text, response);
  writer.Write(response);
}

// Skips batches without events.
absl::StatusOr<KeyWatch::Batch> NextEvents(KeyWatch& watch) {
  for (const absl::Duration end = TimeSinceBoot() + kPatient; TimeSinceBoot() < end;) {
    absl::StatusOr<KeyWatch::Batch> batch = watch.Next(kPatient);
    if (!batch.ok() || !batch->events.empty()) return batch;
  }
  return absl::DeadlineExceededError("no events");
}

TEST_F(SingleNodeTest, ATxnCarriesEveryStepAndIsRetriedWithTheSameId) {
  node_.session.Set([](size_t number, const auto&, auto& answer) {
    if (number == 0) return grpc::Status(grpc::UNAVAILABLE, "broken");
    return Parse("txn { succeeded: true results { exists: true value: 'v' version: 4 } results { deleted: 2 } }",
                 answer);
  });
  Txn txn;
  txn.If(Txn::Missing("a"), Txn::Exists("b"), Txn::Version("c") > 3, Txn::Value("d") < "x", Txn::Number("n") > -1)
      .Then(Txn::Get("e"), Txn::Put("f", "1", absl::Seconds(2)), Txn::PutWithLease("g", "2", 9))
      .Else(Txn::Delete("h"), Txn::DeletePrefix("i"), Txn::Increment("j", -5));
  const Txn::Result result = client_.Commit(txn, kPatient).Wait().value();
  EXPECT_TRUE(result.succeeded);
  ASSERT_EQ(result.results.size(), 2);
  EXPECT_TRUE(result.results[0].exists);
  EXPECT_EQ(result.results[0].value, "v");
  EXPECT_EQ(result.results[0].version, 4);
  EXPECT_EQ(result.results[1].deleted, 2);

  const auto calls = node_.session.Requests();
  ASSERT_EQ(calls.size(), 2);
  EXPECT_NE(IdOf(calls[0].txn()), "");
  kv::v1::TxnRequest expected;
  Parse(R"(compare { key: 'a' version: 0 } compare { key: 'b' relation: NOT_EQUAL version: 0 }
           compare { key: 'c' relation: GREATER version: 3 } compare { key: 'd' relation: LESS value: 'x' }
           compare { key: 'n' relation: GREATER number: -1 }
           success { get { key: 'e' } } success { put { key: 'f' value: '1' ttl_ms: 2000 } }
           success { put { key: 'g' value: '2' lease: 9 } }
           failure { delete { key: 'h' } } failure { delete { key: 'i' prefix: true } }
           failure { increment { key: 'j' by: -5 } })",
        expected);
  *expected.mutable_request_id() = calls[0].txn().request_id();
  EXPECT_EQ(calls[1].txn().DebugString(), expected.DebugString());

  EXPECT_EQ(client_.Commit(Txn().Else(Txn::Put("k", "v", -absl::Seconds(1)))).Wait().status().code(),
            StatusCode::kInvalidArgument);
}

TEST_F(SingleNodeTest, ASessionReadSeesEveryShardOfATxn) {
  node_.session.Set([](size_t, const auto& call, auto& answer) {
    if (!call.has_txn()) return Parse("get { shard: 3 }", answer);
    return Parse("txn { shard: 3 revision: 6 results { shard: 3 revision: 6 } results { shard: 9 revision: 2 } }",
                 answer);
  });
  ASSERT_TRUE(client_.Commit(Txn().Then(Txn::Put("a", "1"), Txn::Put("b", "2")), kPatient).Wait().ok());
  ASSERT_TRUE(client_.Get("b", kPatient, {.session = true}).Wait().ok());
  EXPECT_EQ(node_.session.Requests().back().get().consistency().session().ShortDebugString(),
            "seen { shard: 3 revision: 6 } seen { shard: 9 revision: 2 }");
}

TEST_F(SingleNodeTest, AnAtomicReadIsOneCall) {
  const std::string results = "results {} results { exists: true value: 'v' version: 4 shard: 2 ttl_ms: 9 }";
  node_.session.Set(Answers("batch_get { atomic: true " + results + " }"));
  const auto entries = client_.GetTogether({"a", "b"}, kPatient).Wait().value();
  ASSERT_EQ(entries.size(), 2);
  EXPECT_FALSE(entries[0].has_value());
  EXPECT_THAT(entries[1].value(), testing::FieldsAre("b", "v", 4, 2, 0, absl::Milliseconds(9), 0));
  ASSERT_EQ(node_.session.Requests().size(), 1);
  EXPECT_EQ(node_.session.Requests()[0].batch_get().ShortDebugString(), R"(keys: "a" keys: "b" atomic: true)");
}

TEST_F(SingleNodeTest, SetGetAndListCarryTheLease) {
  node_.session.Set([](size_t, const auto& call, auto& answer) {
    return Parse(call.has_set() ? "set { version: 1 }" : "get { lease: 9 }", answer);
  });
  node_.list.Set(Answers("entries { key: 'k' lease: 9 }"));
  ASSERT_TRUE(client_.Set("k", "v", {.lease = 9}, kPatient).Wait().ok());
  EXPECT_EQ(node_.session.Requests().at(0).set().lease(), 9);
  EXPECT_EQ(client_.Get("k", kPatient).Wait().value().lease, 9);
  EXPECT_EQ(client_.List({}, kPatient).value().entries.at(0).lease, 9);
}

TEST_F(SingleNodeTest, DeleteRangeFollowsTheTokensAndRetriesAStep) {
  node_.delete_range.Set([](size_t number, const auto& request, auto& response) {
    if (number == 1) return grpc::Status(grpc::UNAVAILABLE, "no leader");
    if (request.token().empty()) return Parse("next_token: 'a' shards: 2", response);
    return Parse(request.token() == "a" ? "deleted: 1000 next_token: 'b' shards_done: 1 shards: 2"
                                        : "deleted: 7 shards_done: 2 shards: 2",
                 response);
  });
  std::vector<std::string> steps;
  const auto record = [&](const DeleteRangeOptions::Progress& progress) {
    steps.push_back(absl::StrCat(progress.deleted, " ", progress.shards_done, "/", progress.shards));
    return true;
  };
  EXPECT_EQ(client_.DeleteRange("", {.all_keys = true, .dry_run = true, .on_progress = record}, kPatient).value(),
            1007);
  EXPECT_THAT(steps, ElementsAre("0 0/2", "1000 1/2", "1007 2/2"));
  EXPECT_EQ(node_.delete_range.Requests().at(2).ShortDebugString(), "all_keys: true dry_run: true token: \"a\"");

  EXPECT_EQ(client_.DeleteRange("p", {.on_progress = [](const auto&) { return false; }}, kPatient).status().code(),
            StatusCode::kCancelled);
  EXPECT_EQ(node_.delete_range.Requests().size(), 5);
}

TEST_F(CoordinationTest, AWatchResumesWithItsCursorOnANodeThatWasNoEndpoint) {
  first_.watch.Set([&](size_t, const auto&, auto& writer) {
    Send(writer, "events { key: 'p/a' value: '1' version: 3 lease: 9 shard: 2 initial: true } cursor: 'c1'");
    return first_.Hang();
  });
  std::promise<void> break_seen;
  second_.watch.Set([&, seen = break_seen.get_future().share()](size_t, const auto&, auto& writer) {
    seen.wait_for(std::chrono::seconds(30));
    Send(writer, "events { type: EXPIRE key: 'p/a' } events { type: DELETE key: 'p/b' } cursor: 'c2' synced: true");
    return second_.Hang();
  });
  const auto watch = client_.Watch("p/", {.prefix = true, .initial_state = true}, kPatient).value();
  KeyWatch::Batch batch = watch->Next().value();
  const KeyWatch::Event event = batch.events.at(0);
  EXPECT_EQ(absl::StrCat(event.key, event.value, event.version, event.lease, event.shard), "p/a1392");
  EXPECT_TRUE(event.initial);
  EXPECT_EQ(event.type, KeyWatch::Event::Type::kPut);
  EXPECT_FALSE(batch.synced);

  AwaitRoutes();
  first_.Stop();
  batch = watch->Next().value();
  break_seen.set_value();
  EXPECT_FALSE(batch.connection.ok());
  EXPECT_EQ(batch.cursor, "c1");

  batch = NextEvents(*watch).value();
  EXPECT_EQ(batch.events.at(0).type, KeyWatch::Event::Type::kExpire);
  EXPECT_EQ(batch.events.at(1).type, KeyWatch::Event::Type::kDelete);
  EXPECT_TRUE(batch.connection.ok());
  EXPECT_EQ(second_.watch.Requests().at(0).ShortDebugString(),
            "key: \"p/\" prefix: true initial_state: true cursor: \"c1\"");

  batch = watch->Next(absl::Milliseconds(1)).value();
  EXPECT_TRUE(batch.events.empty());
  EXPECT_TRUE(batch.synced);
  EXPECT_EQ(batch.cursor, "c2");
}

TEST_F(CoordinationTest, AWatchLeavesASilentNode) {
  first_.watch.Set([&](size_t number, const auto&, auto& writer) {
    if (number == 0) Send(writer, "cursor: 'c1'");
    return first_.Hang();
  });
  second_.watch.Set([&](size_t, const auto& request, auto& writer) {
    Send(writer, "events { key: 'k' value: 'after " + request.cursor() + "' } cursor: 'c2'");
    return second_.Hang();
  });
  const auto watch = client_.Watch("k", {.max_silence = absl::Milliseconds(500)}, kPatient).value();
  EXPECT_EQ(NextEvents(*watch).value().events[0].value, "after c1");
}

TEST_F(SingleNodeTest, AWatchDeliversItsEventsBeforeAFinalError) {
  for (const grpc::StatusCode code : {grpc::OUT_OF_RANGE, grpc::PERMISSION_DENIED, grpc::UNAUTHENTICATED}) {
    node_.watch.Set([code](size_t, const auto& request, auto& writer) {
      if (request.cursor().empty()) Send(writer, "events { key: 'k' } cursor: 'c1'");
      return grpc::Status(request.cursor().empty() ? grpc::RESOURCE_EXHAUSTED : code, "scripted");
    });
    const auto watch = client_.Watch("k", {}, kPatient).value();
    EXPECT_TRUE(NextEvents(*watch).ok());
    EXPECT_EQ(NextEvents(*watch).status().raw_code(), code);
    EXPECT_EQ(watch->Next().status().raw_code(), code);
    EXPECT_EQ(client_.Watch("k", {.cursor = "c1"}, kPatient).status().raw_code(), code);
  }
  EXPECT_EQ(node_.watch.Requests().size(), 9);
}

TEST_F(SingleNodeTest, AWatchThatCannotBeEstablishedFails) {
  node_.watch.Set(Hangs(node_));
  const absl::Status silent = client_.Watch("k", {}, absl::Milliseconds(200)).status();
  EXPECT_TRUE(absl::IsDeadlineExceeded(silent) || NoNodeAnswered(silent)) << silent;
  node_.Stop();
  EXPECT_TRUE(NoNodeAnswered(Client({node_.endpoint()}).Watch("k", {}, absl::InfiniteDuration()).status()));
}

TEST_F(SingleNodeTest, CancelEndsOneWatchAndCancelCallsAll) {
  node_.watch.Set([&](size_t, const auto&, auto& writer) {
    Send(writer, "cursor: 'c1'");
    return node_.Hang();
  });
  const auto one = client_.Watch("k", {}, kPatient).value();
  const auto other = client_.Watch("k", {}, kPatient).value();
  const std::jthread canceller([&] { one->Cancel(); });
  EXPECT_EQ(NextEvents(*one).status().code(), StatusCode::kCancelled);
  EXPECT_TRUE(other->Next().ok());
  client_.CancelCalls();
  EXPECT_EQ(other->Next().status().code(), StatusCode::kCancelled);
  EXPECT_TRUE(client_.Watch("k", {}, kPatient).ok());
}

TEST_F(SingleNodeTest, ASlowCallerHoldsTheNodeBackAndMissesNothing) {
  static constexpr int kBatches = 40;
  const auto all_written = std::make_shared<std::promise<void>>();
  const std::future<void> written = all_written->get_future();
  node_.watch.Set([this, all_written](size_t, const auto&, auto& writer) {
    kv::v1::WatchResponse response;
    response.add_events()->set_value(std::string((4 << 20) + 4096, 'v'));
    for (int i = 0; i < kBatches; ++i) {
      response.set_cursor(absl::StrCat(i));
      writer.Write(response);
    }
    all_written->set_value();
    return node_.Hang();
  });
  const auto watch = client_.Watch("k", {}, kPatient).value();
  EXPECT_EQ(written.wait_for(std::chrono::seconds(1)), std::future_status::timeout);
  for (int i = 0; i < kBatches; ++i) ASSERT_EQ(NextEvents(*watch).value().cursor, absl::StrCat(i));
}

TEST_F(SingleNodeTest, AQuietWatchGivesEachNewCursor) {
  node_.watch.Set([&](size_t, const auto&, auto& writer) {
    Send(writer, "cursor: 'a' synced: true");
    Send(writer, "cursor: 'b' synced: true");
    return node_.Hang();
  });
  const std::unique_ptr<KeyWatch> watch = client_.Watch("k", {}, kPatient).value();
  EXPECT_EQ(watch->Next(kPatient).value().cursor, "a");
  EXPECT_EQ(watch->Next(kPatient).value().cursor, "b");
  EXPECT_EQ(watch->Next(absl::ZeroDuration()).value().cursor, "b");
}

}  // namespace
}  // namespace troupe
