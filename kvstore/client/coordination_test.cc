// The client's transactions, range deletes, watches, leases and locks, against scripted nodes.
#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvstore/client/boot_clock.h"
#include "kvstore/client/client.h"
#include "kvstore/client/fake_coordination_node.h"
#include "kvstore/client/lease_keeper.h"
#include "kvstore/client/lock_keeper.h"

namespace troupe {
namespace {

using absl::StatusCode;
using std::chrono::milliseconds;
using testing::ElementsAre;
using testing::HasSubstr;

constexpr absl::Duration kPatient = absl::Seconds(30);

grpc::Status Parse(const std::string& text, google::protobuf::Message& message) {
  EXPECT_TRUE(google::protobuf::TextFormat::MergeFromString(text, &message)) << text;
  return grpc::Status::OK;
}

// Scripts that always do the same.
auto Answers(std::string text) {
  return [text](size_t, const auto&, auto& response) { return Parse(text, response); };
}
auto Fails(grpc::StatusCode code) {
  return [code](size_t, const auto&, auto&) { return grpc::Status(code, "scripted"); };
}
auto Hangs(FakeCoordinationNode& node) {
  return [&node](size_t, const auto&, auto&) { return node.Hang(); };
}

void Send(FakeCoordinationNode::WatchWriter& writer, const std::string& text) {
  kv::v1::WatchResponse response;
  Parse(text, response);
  writer.Write(response);
}

std::string IdOf(const auto& request) { return request.request_id().ShortDebugString(); }
std::string MessageOf(const absl::Status& status) { return std::string(status.message()); }

// Skips batches without events.
absl::StatusOr<KeyWatch::Batch> NextEvents(KeyWatch& watch) {
  for (const absl::Duration end = TimeSinceBoot() + kPatient; TimeSinceBoot() < end;) {
    absl::StatusOr<KeyWatch::Batch> batch = watch.Next(kPatient);
    if (!batch.ok() || !batch->events.empty()) return batch;
  }
  return absl::DeadlineExceededError("no events");
}

// The client has `first_` as its only endpoint, and can learn of `second_`.
class CoordinationTest : public testing::Test {
 protected:
  // The routes come in the background.
  void AwaitRoutes() { ASSERT_TRUE(client_.AwaitCalls(kPatient)); }

  FakeCoordinationNode second_;
  FakeCoordinationNode first_{second_.endpoint()};
  Client client_{{first_.endpoint()}};
};

// The same with a node that has no peer.
class SingleNodeTest : public testing::Test {
 protected:
  FakeCoordinationNode node_;
  Client client_{{node_.endpoint()}};
};

TEST_F(SingleNodeTest, ATxnCarriesEveryStepAndIsRetriedWithTheSameId) {
  node_.session.Set([](size_t number, const auto&, auto& answer) {
    if (number == 0) return grpc::Status(grpc::UNAVAILABLE, "broken");
    return Parse("txn { succeeded: true results { exists: true value: 'v' version: 4 } results { deleted: 2 } }",
                 answer);
  });
  Txn txn;
  txn.If(Txn::Missing("a"), Txn::Exists("b"), Txn::Version("c") > 3, Txn::Value("d") < "x")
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

TEST(OldClusterTest, EveryCallSaysHowToUpgradeAndNoWriteIsSent) {
  FakeCoordinationNode node("", kCoordinationVersion - 1);
  Client client({node.endpoint()});
  for (const absl::Status& status :
       {client.Set("k", "v", {.lease = 9}, kPatient).Wait().status(),
        client.Commit(Txn().Then(Txn::Delete("k")), kPatient).Wait().status(),
        client.DeleteRange("k", {}, kPatient).status(), client.Watch("k", {}, kPatient).status(),
        client.leases().Grant(absl::Seconds(5), kPatient).status(), client.locks().Lock("l", 9).status()}) {
    EXPECT_EQ(status.code(), StatusCode::kFailedPrecondition);
    EXPECT_THAT(MessageOf(status), HasSubstr("troupe upgrade finalize"));
  }
  EXPECT_TRUE(node.session.Requests().empty());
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

TEST(LeaseIdTest, IsSixteenHexadecimalDigits) {
  EXPECT_EQ(FormatLeaseId(0xab), "00000000000000ab");
  EXPECT_EQ(ParseLeaseId("7FFFFFFFFFFFFFff").value(), 0x7fffffffffffffff);
  for (const char* text : {"", "ab", "0000000000000000", "8000000000000000", "0x000000000000ab", "-00000000000000a",
                           "00000000000000ag", "000000000000000ab"}) {
    EXPECT_EQ(ParseLeaseId(text).status().code(), StatusCode::kInvalidArgument) << text;
  }
}

TEST_F(SingleNodeTest, AGrantIsRetriedWithTheSameIdAndCountsFromTheFirstAttempt) {
  std::promise<absl::Duration> arrival;
  node_.grant.Set([&](size_t number, const auto&, auto& response) {
    if (number > 0) return Parse("lease: 9 ttl_ms: 600000", response);
    arrival.set_value(TimeSinceBoot());
    return grpc::Status(grpc::UNKNOWN, "leader changed");
  });
  const LeaseApi::Lease lease = client_.leases().Grant(absl::Minutes(10), kPatient).value();
  EXPECT_EQ(lease.id, 9);
  EXPECT_LE(lease.deadline, arrival.get_future().get() + absl::Minutes(10));
  const auto requests = node_.grant.Requests();
  ASSERT_EQ(requests.size(), 2);
  EXPECT_EQ(requests[0].ttl_ms(), 600000);
  EXPECT_NE(IdOf(requests[0]), "");
  EXPECT_EQ(IdOf(requests[0]), IdOf(requests[1]));
}

TEST_F(SingleNodeTest, ASlowGrantRenewsTheLease) {
  node_.grant.Set([&](size_t, const auto&, auto& response) {
    node_.Hang(milliseconds(50));
    return Parse("lease: 9 ttl_ms: 30", response);
  });
  node_.keep_alive.Set(Answers("ttl_ms: 600000"));
  EXPECT_GT(client_.leases().Grant(absl::Seconds(1), kPatient).value().deadline, TimeSinceBoot());
}

TEST_F(SingleNodeTest, AGrantThatOutlastsItsTtlFailsUnlessItIsRenewed) {
  node_.grant.Set([&](size_t, const auto&, auto& response) {
    node_.Hang(milliseconds(50));
    return Parse("lease: 9 ttl_ms: 30", response);
  });
  node_.keep_alive.Set(Fails(grpc::INTERNAL));
  EXPECT_EQ(client_.leases().Grant(absl::Seconds(1), kPatient).status().code(), StatusCode::kInternal);
}

TEST_F(SingleNodeTest, ARefusalAfterAnUnansweredWriteLeavesItsOutcomeUnknown) {
  node_.grant.Set([](size_t number, const auto&, auto&) {
    return grpc::Status(number == 0 ? grpc::UNKNOWN : grpc::PERMISSION_DENIED, "scripted");
  });
  EXPECT_TRUE(OutcomeUnknown(client_.leases().Grant(absl::Seconds(1), kPatient).status()));
  EXPECT_EQ(client_.leases().Grant(absl::Seconds(1), kPatient).status().code(), StatusCode::kPermissionDenied);
}

// A lease whose renewal is due, and which has `left` to live.
LeaseApi::Lease DueLease(absl::Duration left) { return {9, left * 3 / 2, TimeSinceBoot() + left}; }

TEST_F(CoordinationTest, AKeeperOutlastsAFrozenNode) {
  first_.keep_alive.Set(Answers("ttl_ms: 600000"));
  ASSERT_TRUE(client_.leases().KeepAlive(9, kPatient).ok());
  AwaitRoutes();
  first_.keep_alive.Set(Hangs(first_));
  second_.keep_alive.Set([](size_t number, const auto&, auto& response) {
    // The second renewal, soon after, shows that the keeper has accepted the first.
    return Parse(number == 0 ? "ttl_ms: 4000" : "ttl_ms: 600000", response);
  });
  const LeaseApi::Lease lease = DueLease(absl::Seconds(4));
  const LeaseKeeper keeper(client_.leases(), lease);
  EXPECT_EQ(second_.keep_alive.Requests(2).at(0).lease(), 9);
  EXPECT_TRUE(keeper.status().ok());
  EXPECT_GT(keeper.deadline(), lease.deadline);
  EXPECT_GT(keeper.remaining(), absl::ZeroDuration());
}

TEST_F(SingleNodeTest, ARenewalCountsFromWhenItWasSent) {
  std::promise<absl::Duration> arrival;
  node_.keep_alive.Set([&](size_t, const auto&, auto& response) {
    arrival.set_value(TimeSinceBoot());
    return Parse("ttl_ms: 600000", response);
  });
  const absl::Duration before = TimeSinceBoot();
  const LeaseApi::Lease lease = client_.leases().KeepAlive(9, kPatient).value();
  EXPECT_GE(lease.deadline, before + absl::Minutes(10));
  EXPECT_LE(lease.deadline, arrival.get_future().get() + absl::Minutes(10));
}

// Its renewals ignore their timeout, and then succeed.
class StuckLeases final : public LeaseApi {
 public:
  absl::StatusOr<Lease> KeepAlive(uint64_t id, absl::Duration, const std::stop_token&) override {
    released_.wait_for(std::chrono::seconds(30));
    return Lease{id, absl::Hours(1), TimeSinceBoot() + absl::Hours(1)};
  }
  absl::StatusOr<Lease> Grant(absl::Duration, absl::Duration) override { return absl::UnimplementedError(""); }
  absl::StatusOr<bool> Revoke(uint64_t, absl::Duration) override { return absl::UnimplementedError(""); }
  absl::StatusOr<Info> Describe(uint64_t, bool, absl::Duration) override { return absl::UnimplementedError(""); }
  absl::StatusOr<Page> List(const std::string&, absl::Duration) override { return absl::UnimplementedError(""); }

  std::promise<void> release;

 private:
  const std::future<void> released_ = release.get_future();
};

TEST(LeaseKeeperTest, ReportsTheLossAtTheDeadlineWhileARenewalIsStuck) {
  StuckLeases leases;
  const LeaseApi::Lease lease = DueLease(absl::Milliseconds(300));
  std::promise<absl::Duration> lost;
  std::future<absl::Duration> lost_at = lost.get_future();
  const LeaseKeeper keeper(leases, lease, [&](const absl::Status&) { lost.set_value(TimeSinceBoot()); });
  while (TimeSinceBoot() < lease.deadline) (void)keeper.AwaitLoss(lease.deadline - TimeSinceBoot());
  EXPECT_EQ(keeper.status().code(), StatusCode::kDeadlineExceeded);
  ASSERT_EQ(lost_at.wait_for(std::chrono::seconds(20)), std::future_status::ready);
  EXPECT_GE(lost_at.get(), lease.deadline);
  leases.release.set_value();
  EXPECT_EQ(keeper.remaining(), absl::ZeroDuration());
}

TEST_F(SingleNodeTest, AKeeperRetriesOtherErrorsAndReportsNotFoundAtOnce) {
  node_.keep_alive.Set([](size_t number, const auto&, auto&) {
    return grpc::Status(number == 0 ? grpc::INTERNAL : grpc::NOT_FOUND, "scripted");
  });
  const LeaseKeeper keeper(client_.leases(), DueLease(absl::Hours(1)));
  EXPECT_EQ(keeper.AwaitLoss(kPatient).code(), StatusCode::kNotFound);
  EXPECT_EQ(keeper.remaining(), absl::ZeroDuration());
}

TEST_F(SingleNodeTest, AKeeperSurvivesCancelCallsAndItsDestructorReportsNoLoss) {
  node_.keep_alive.Set(Hangs(node_));
  std::atomic<bool> lost = false;
  {
    const LeaseKeeper keeper(client_.leases(), DueLease(absl::Hours(1)), [&](const absl::Status&) { lost = true; });
    node_.keep_alive.Requests(1);
    client_.CancelCalls();
    EXPECT_GE(node_.keep_alive.Requests(2).size(), 2);
  }
  EXPECT_FALSE(lost);
}

constexpr char kQueued[] = "entry { key: '{l}/lock/9' token: 5 lease: 9 } holder { token: 4 lease: 8 } ahead: 1";
constexpr char kRelease[] = "name: \"l\" lease: 9 token: 5";

TEST_F(SingleNodeTest, ALockWaitsThroughFailuresWithOneRequestId) {
  node_.acquire.Set([](size_t number, const auto&, auto& response) {
    if (number == 2) return grpc::Status(grpc::UNAVAILABLE, "stopping");
    return Parse(absl::StrCat(kQueued, number == 4 ? " acquired: true" : ""), response);
  });
  node_.release.Set(Answers("released: true"));
  std::vector<uint64_t> holders;
  const auto on_wait = [&](const LockApi::Entry& holder, uint32_t) { holders.push_back(holder.lease); };
  const LockApi::Entry lock =
      client_.locks().Lock("l", 9, {.value = "me", .timeout = kPatient, .on_wait = on_wait}).value();
  EXPECT_THAT(holders, ElementsAre(8));
  const auto requests = node_.acquire.Requests();
  ASSERT_EQ(requests.size(), 5);
  EXPECT_EQ(requests[0].value(), "me");
  EXPECT_GT(requests[1].wait_ms(), 0);
  EXPECT_NE(IdOf(requests[0]), "");
  EXPECT_EQ(IdOf(requests[4]), IdOf(requests[0]));
  EXPECT_TRUE(node_.release.Requests().empty());

  EXPECT_EQ(lock.StillHeld().key, "{l}/lock/9");
  EXPECT_EQ(std::get<uint64_t>(lock.StillHeld().target), 5);
  EXPECT_TRUE(client_.locks().Unlock(lock, kPatient).value());
  EXPECT_EQ(node_.release.Requests().at(0).ShortDebugString(), kRelease);
}

TEST_F(SingleNodeTest, ATimeoutAndTryLockLeaveTheQueue) {
  std::atomic<int> token = 5;
  node_.acquire.Set([&](size_t, const auto& request, auto& response) {
    node_.Hang(milliseconds(request.wait_ms()));
    Parse(kQueued, response);
    return Parse(absl::StrCat("entry { token: ", token.load(), " }"), response);
  });
  node_.release.Set([&](size_t, const auto&, auto& response) {
    ++token;
    return Parse("released: true", response);
  });
  const absl::Status late =
      client_.locks().Lock("l", 9, {.wait = absl::Milliseconds(100), .timeout = kPatient}).status();
  EXPECT_EQ(late, absl::DeadlineExceededError("lock \"l\" is still held by lease 0000000000000008 after 100ms"));
  const LockApi::Attempt attempt = client_.locks().TryLock("l", 9, "", kPatient).value();
  EXPECT_FALSE(attempt.acquired);
  EXPECT_EQ(attempt.holder.lease, 8);
  const auto releases = node_.release.Requests();
  ASSERT_EQ(releases.size(), 2);
  EXPECT_EQ(releases[0].ShortDebugString(), kRelease);
  EXPECT_EQ(releases[1].ShortDebugString(), "name: \"l\" lease: 9 token: 6");

  node_.release.Set(Fails(grpc::PERMISSION_DENIED));
  EXPECT_THAT(MessageOf(client_.locks().TryLock("l", 9, "", kPatient).status()),
              HasSubstr("may still be in the queue"));
}

TEST_F(SingleNodeTest, ACancelledWaitLeavesTheQueue) {
  node_.acquire.Set([&](size_t number, const auto&, auto& response) {
    if (number == 0) return Parse(kQueued, response);
    return node_.Hang();
  });
  node_.release.Set(Answers("released: true"));
  const std::jthread canceller([&] {
    node_.acquire.Requests(2);
    client_.CancelCalls();
  });
  EXPECT_EQ(client_.locks().Lock("l", 9, {.timeout = kPatient}).status().code(), StatusCode::kCancelled);
  EXPECT_EQ(node_.release.Requests().at(0).ShortDebugString(), kRelease);
}

TEST_F(SingleNodeTest, AnUnansweredJoinIsCompletedBeforeTheRelease) {
  std::stop_source cancel;
  node_.acquire.Set([&, cancel](size_t number, const auto&, auto& response) mutable {
    if (number > 0) return Parse(kQueued, response);
    cancel.request_stop();
    return node_.Hang();
  });
  node_.release.Set(Answers("released: true"));
  EXPECT_EQ(client_.locks().Lock("l", 9, {.timeout = kPatient, .cancel = cancel.get_token()}).status().code(),
            StatusCode::kCancelled);
  const auto requests = node_.acquire.Requests();
  ASSERT_EQ(requests.size(), 2);
  EXPECT_EQ(IdOf(requests[0]), IdOf(requests[1]));
  EXPECT_EQ(node_.release.Requests().at(0).ShortDebugString(), kRelease);
}

TEST_F(SingleNodeTest, AJoinThatEndsUnavailableMayHaveHappened) {
  node_.acquire.Set(Fails(grpc::UNAVAILABLE));
  const absl::Status status = client_.locks().Lock("l", 9, {.timeout = absl::Seconds(1)}).status();
  EXPECT_THAT(MessageOf(status), HasSubstr("may still be in the queue"));
}

TEST_F(SingleNodeTest, AWaitEndsWithItsLease) {
  node_.acquire.Set([](size_t number, const auto&, auto& response) {
    return number == 0 ? Parse(kQueued, response) : grpc::Status(grpc::NOT_FOUND, "the lease has ended");
  });
  EXPECT_EQ(client_.locks().Lock("l", 9, {.timeout = kPatient}).status(), absl::NotFoundError("the lease has ended"));
}

TEST_F(SingleNodeTest, ASecondAcquisitionUnderOneLeaseNeitherUsesNorReleasesThePlace) {
  node_.acquire.Set(Answers("acquired: true joined_earlier: true entry { token: 5 lease: 9 } holder { token: 5 }"));
  const absl::Status second = client_.locks().Lock("l", 9, {.timeout = kPatient}).status();
  EXPECT_EQ(second.code(), StatusCode::kAlreadyExists);
  EXPECT_THAT(MessageOf(second), HasSubstr("already holds or awaits lock"));
  EXPECT_FALSE(client_.locks().TryLock("l", 9, "", kPatient).value().acquired);
  EXPECT_TRUE(node_.release.Requests().empty());
}

TEST_F(SingleNodeTest, OneLeaseHoldsALockOnceAlsoThroughANodeThatDoesNotSayWhoWasFirst) {
  node_.acquire.Set(Answers("acquired: true entry { token: 5 lease: 9 } holder { token: 5 }"));
  EXPECT_EQ(client_.locks().Lock("l", 9, {.timeout = kPatient}).value().token, 5);
  EXPECT_EQ(client_.locks().Lock("l", 9, {.timeout = kPatient}).status().code(), StatusCode::kAlreadyExists);
  EXPECT_TRUE(node_.release.Requests().empty());
  node_.acquire.Set(Answers("acquired: true entry { token: 6 lease: 9 } holder { token: 6 }"));
  EXPECT_EQ(client_.locks().Lock("l", 9, {.timeout = kPatient}).value().token, 6);
}

TEST_F(SingleNodeTest, APlaceThatCouldNotBeLeftIsLeftBeforeTheNextAttempt) {
  node_.acquire.Set(Answers(kQueued));
  node_.release.Set(Fails(grpc::PERMISSION_DENIED));
  EXPECT_THAT(MessageOf(client_.locks().TryLock("l", 9, "", kPatient).status()),
              HasSubstr("may still be in the queue"));
  EXPECT_EQ(client_.locks().TryLock("l", 9, "", kPatient).status().code(), StatusCode::kPermissionDenied);
  node_.release.Set(Answers("released: true"));
  node_.acquire.Set(Answers("acquired: true entry { token: 6 lease: 9 } holder { token: 6 }"));
  EXPECT_EQ(client_.locks().Lock("l", 9, {.timeout = kPatient}).value().token, 6);
  EXPECT_EQ(node_.release.Requests().back().ShortDebugString(), kRelease);
}

TEST_F(SingleNodeTest, AnUnansweredJoinIsReleasedLaterOnlyIfItHasCreatedThePlace) {
  for (const bool foreign : {true, false}) {
    node_.acquire.Set(Fails(grpc::UNAVAILABLE));
    EXPECT_THAT(MessageOf(client_.locks().TryLock("l", 9, "", absl::Seconds(1)).status()),
                HasSubstr("may still be in the queue"));
    const std::string unanswered = IdOf(node_.acquire.Requests().back());
    node_.release.Set(Answers("released: true"));
    node_.acquire.Set([&](size_t, const auto& request, auto& response) {
      response.set_joined_earlier(foreign);
      response.mutable_entry()->set_token(foreign || IdOf(request) == unanswered ? 5 : 6);
      return Parse("acquired: true", response);
    });
    EXPECT_EQ(client_.locks().TryLock("l", 9, "", kPatient).value().acquired, !foreign);
    ASSERT_EQ(node_.release.Requests().size(), foreign ? 0 : 1);
  }
  EXPECT_EQ(node_.release.Requests().at(0).ShortDebugString(), kRelease);
}

TEST_F(SingleNodeTest, AWaiterKnowsItsPlaceByItsTokenOnceItsRequestIdIsForgotten) {
  node_.acquire.Set([](size_t number, const auto&, auto& response) {
    Parse(kQueued, response);
    if (number % 2 == 1) Parse("acquired: true joined_earlier: true", response);
    return Parse(number == 3 ? "entry { token: 6 }" : "", response);
  });
  EXPECT_EQ(client_.locks().Lock("l", 9, {.timeout = kPatient}).value().token, 5);
  EXPECT_EQ(client_.locks().Lock("m", 9, {.timeout = kPatient}).status().code(), StatusCode::kNotFound);
  EXPECT_TRUE(node_.release.Requests().empty());
}

TEST_F(SingleNodeTest, ALockKeeperReportsADeletedKeyWhileTheLeaseLives) {
  std::atomic<bool> deleted = false;
  node_.observe.Set([&](size_t, const auto&, auto& response) {
    node_.Hang(milliseconds(10));
    return Parse(deleted ? "holder { token: 6 }" : "holder { token: 5 }", response);
  });
  const LeaseKeeper lease(client_.leases(), {9, absl::Hours(1), TimeSinceBoot() + absl::Hours(1)});
  const LockKeeper lock(client_.locks(), {.name = "l", .token = 5, .lease = 9}, lease);
  node_.observe.Requests(2);
  EXPECT_EQ(lock.AwaitLoss(absl::Milliseconds(1)), absl::OkStatus());
  deleted = true;
  EXPECT_EQ(lock.AwaitLoss(kPatient).code(), StatusCode::kNotFound);
  EXPECT_EQ(lease.status(), absl::OkStatus());
}

TEST_F(SingleNodeTest, ALockKeeperReportsTheLeasesDeadlineWhileNoNodeAnswers) {
  node_.observe.Set(Hangs(node_));
  node_.keep_alive.Set(Hangs(node_));
  const LeaseKeeper lease(client_.leases(), DueLease(absl::Milliseconds(200)));
  const LockKeeper lock(client_.locks(), {.name = "l", .token = 5, .lease = 9}, lease);
  EXPECT_EQ(lock.AwaitLoss(kPatient).code(), StatusCode::kDeadlineExceeded);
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

TEST_F(SingleNodeTest, ObserveWaitsForAnotherHolder) {
  node_.observe.Set([](size_t number, const auto&, auto& response) {
    if (number < 2) return Parse("holder { token: 4 }", response);
    return Parse(number == 2 ? "holder { token: 5 value: 'b:1' } waiters: 2" : "", response);
  });
  const LockApi::State state = client_.locks().Observe("l", 4, absl::InfiniteDuration(), kPatient).value();
  EXPECT_EQ(state.holder.value().value, "b:1");
  EXPECT_EQ(state.waiters, 2);
  EXPECT_EQ(node_.observe.Requests().at(0).known_token(), 4);
  EXPECT_FALSE(client_.locks().Holder("l", kPatient).value().holder.has_value());
}

}  // namespace
}  // namespace troupe
