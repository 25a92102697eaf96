// VirtualActorService on simulated nodes. It is asked on n1, which hosts no type; n2 and n3 host them.
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/app/app.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/event_sourced_actor.h"
#include "durable/actors/inspect/actor_inspector.h"
#include "durable/actors/virtual_runtime.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/harness/sim_cluster.h"
#include "tests/sim/inspection_test.pb.h"

namespace troupe::inspection::v1 {
namespace {

namespace api = actor::v1;
using absl::StatusCode;
using ::testing::AnyOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr Duration kCallTimeout = absl::Seconds(5);
// Enough for a message to fail five times.
constexpr Duration kAllAttempts = absl::Seconds(10);

struct DiarySettings {
  bool rejects_notes = false;
  uint32_t schema_version = 2;
  uint64_t keep_events = 0;
};

Note NoteOf(const std::string& text) {
  Note note;
  note.set_text(text);
  return note;
}

class InspectedDiary : public EventSourcedActor<InspectedDiary, DiaryState, Note> {
 public:
  explicit InspectedDiary(const DiarySettings* settings) : settings_(*settings) {}

  static void Apply(DiaryState& state, const Note&) { state.set_notes(state.notes() + 1); }
  uint32_t SchemaVersion() const override { return settings_.schema_version; }
  JournalOptions Journal() const override { return {.snapshot_every = 2, .keep_events = settings_.keep_events}; }

  absl::Status Handle(const Note& note, Context& context) {
    if (settings_.rejects_notes) return absl::FailedPreconditionError("no ink");
    Emit(context, note);
    return absl::OkStatus();
  }
  void Handle(const Forward& forward, Context& context) {
    for (int i = 0; i < forward.count(); ++i) context.Send(forward.to(), NoteOf("forwarded"));
  }
  void Handle(const Plan&, Context& context) {
    context.RemindAfter("a", absl::Hours(1), NoteOf("once"));
    context.RemindEvery("b", absl::Hours(2), NoteOf("often"));
    context.RemindCron("c", "0 0 29 2 *", NoteOf("rarely"));
  }

 private:
  const DiarySettings& settings_;
};

class InspectedScratchpad : public VirtualActor {
 public:
  void Handle(const Note&, Context&) const {}
  void Handle(const Plan&, Context&) {}
};

class InspectionTest : public ::testing::Test {
 protected:
  InspectionTest() {
    app_.Virtual<InspectedDiary, Note, Forward, Plan>("diary", &settings_);
    app_.Virtual<InspectedScratchpad, Note, Internal<Plan>>("pad");
    cluster_.max_log_bytes = 8 << 20;
  }

  void StartCluster(const std::set<std::string>& hosts = {"n2", "n3"}) {
    cluster_.app_of = [this, hosts](const std::string& name) { return hosts.contains(name) ? &app_ : nullptr; };
    for (const char* name : {"n1", "n2", "n3"}) {
      cluster_.Start(name);
      ASSERT_TRUE(cluster_.simulator().RunUntil([&] { return cluster_.ready(name); }, absl::Minutes(1)));
    }
    // Until replicas and leaders have stopped moving.
    RunFor(absl::Minutes(1));
    ASSERT_EQ(cluster_.NodesMayFail("n1"), 1);
  }
  void RunFor(Duration duration) { cluster_.simulator().RunFor(duration); }

  template <typename Response, typename Begin>
  absl::StatusOr<Response> Await(Begin begin) {
    std::optional<absl::StatusOr<Response>> outcome;
    begin([&outcome](absl::StatusOr<Response> response) { outcome = std::move(response); });
    CHECK(cluster_.simulator().RunUntil([&] { return outcome.has_value(); }, 2 * kCallTimeout));
    return *std::move(outcome);
  }

  template <typename Request, typename Response>
  absl::StatusOr<Response> Call(void (ActorInspector::*method)(const Request&, Duration, Done<Response>),
                                const Request& request) {
    TroupeNode& node = *cluster_.node("n1");
    ActorInspector inspector(node.cluster(), node.kv().router(), node.virtual_actors());
    return Await<Response>([&](Done<Response> done) { (inspector.*method)(request, kCallTimeout, std::move(done)); });
  }

  static api::Call CallOf(const std::string& name, const google::protobuf::Message& message) {
    api::Call call;
    call.set_actor(name);
    call.set_message(message.GetDescriptor()->name());
    call.set_protobuf(message.SerializeAsString());
    return call;
  }
  absl::StatusOr<api::Reply> Ask(const std::string& name, const google::protobuf::Message& message) {
    VirtualCalls& calls = cluster_.node("n1")->virtual_actors().router();
    return Await<api::Reply>([&](auto done) { calls.Ask(CallOf(name, message), kCallTimeout, std::move(done)); });
  }
  absl::Status Tell(const std::string& name, const google::protobuf::Message& message) {
    VirtualCalls& calls = cluster_.node("n1")->virtual_actors().router();
    return Await<api::Accepted>([&](auto done) { calls.Tell(CallOf(name, message), kCallTimeout, std::move(done)); })
        .status();
  }
  void Write(const std::string& name, const std::vector<std::string>& texts) {
    for (const std::string& text : texts) ASSERT_EQ(Ask(name, NoteOf(text)).status(), absl::OkStatus());
  }

  absl::StatusOr<api::DescribeActorResponse> Describe(const std::string& name) {
    api::DescribeActorRequest request;
    request.set_actor(name);
    return Call(&ActorInspector::DescribeActor, request);
  }
  template <typename Request>
  static Request PageOf(const std::string& name, uint64_t from, uint32_t size) {
    Request request;
    request.set_actor(name);
    request.set_from(from);
    request.set_page_size(size);
    return request;
  }
  absl::StatusOr<api::ReadEventsResponse> Events(const std::string& name, uint64_t from = 0, uint32_t size = 0) {
    return Call(&ActorInspector::ReadEvents, PageOf<api::ReadEventsRequest>(name, from, size));
  }
  absl::StatusOr<api::ListDeadLettersResponse> Letters(const std::string& name, uint64_t from = 0, uint32_t size = 0) {
    return Call(&ActorInspector::ListDeadLetters, PageOf<api::ListDeadLettersRequest>(name, from, size));
  }
  // The number 0 means all.
  absl::StatusOr<api::ReplayDeadLettersResponse> Replay(const std::string& name, uint64_t number, bool discard) {
    api::ReplayDeadLettersRequest request;
    request.set_actor(name);
    request.set_number(number);
    request.set_all(number == 0);
    request.set_discard(discard);
    return Call(&ActorInspector::ReplayDeadLetters, request);
  }
  api::ListTypesResponse Types() { return Call(&ActorInspector::ListTypes, api::ListTypesRequest()).value(); }

  static std::vector<std::string> JsonOf(const api::ReadEventsResponse& page) {
    std::vector<std::string> json;
    for (const api::ReadEventsResponse::Entry& entry : page.events()) json.push_back(entry.event().json());
    return json;
  }

  std::vector<uint64_t> EventNumbers(const std::string& name, uint64_t from = 0) {
    const api::ReadEventsResponse page = Events(name, from).value();
    std::vector<uint64_t> numbers;
    for (const api::ReadEventsResponse::Entry& entry : page.events()) numbers.push_back(entry.sequence());
    return numbers;
  }
  // Up to 1,000, including those that wait for their purge.
  size_t EventRows(const std::string& name) {
    Router& router = cluster_.node("n1")->kv().router();
    const ScanShard scan = durable::ScanOfActorRows(durable::ActorKeys(name).EventPrefix(), std::nullopt, 1000);
    return Await<ScanResult>([&](auto done) { router.ScanByTag(scan, kCallTimeout).Then(std::move(done)); })
        .value()
        .entries.size();
  }
  bool Delete(const std::string& name) {
    api::DeleteActorRequest request;
    request.set_actor(name);
    return Call(&ActorInspector::DeleteActor, request).value().deleted();
  }

  DiarySettings settings_;
  App app_;
  sim::SimCluster cluster_{1};
};

TEST_F(InspectionTest, TypesAreMergedFromTheirHostsAndADeadHostIsNamed) {
  StartCluster();
  for (const char* name : {"diary:a", "diary:b", "diary:c", "pad:a"}) Write(name, {"x"});
  api::ListTypesResponse types = Types();
  EXPECT_THAT(types.unreachable_nodes(), IsEmpty());
  ASSERT_EQ(types.types_size(), 2);
  const api::VirtualTypeInfo diary = types.types(0), pad = types.types(1);
  EXPECT_EQ(diary.name(), "diary");
  EXPECT_TRUE(diary.durable());
  EXPECT_EQ(diary.active(), 3);
  EXPECT_EQ(diary.messages_size(), 3);
  ASSERT_EQ(diary.hosts_size(), 2);
  EXPECT_EQ(diary.hosts(0).node() + diary.hosts(1).node(), "n2n3");
  EXPECT_FALSE(pad.durable());
  ASSERT_EQ(pad.messages_size(), 1) << "an internal message is not listed";
  EXPECT_TRUE(pad.messages(0).read_only());

  cluster_.Kill("n3");
  for (const char* when : {"before gossip has noticed", "afterwards"}) {
    types = Types();
    EXPECT_THAT(types.unreachable_nodes(), ElementsAre("n3")) << when;
    EXPECT_EQ(types.types(0).hosts_size(), 1) << when;
    RunFor(absl::Minutes(1));
  }
}

TEST_F(InspectionTest, PagesListEachStoredActorOnce) {
  StartCluster();
  std::multiset<std::string> stored, listed;
  for (int i = 0; i < 20; ++i) Write(*stored.insert(absl::StrCat("diary:{ü}%", i)), {"x"});
  Write("pad:a", {"x"});
  api::ListVirtualActorsRequest request;
  request.set_page_size(3);
  do {
    const api::ListVirtualActorsResponse page = Call(&ActorInspector::ListVirtualActors, request).value();
    ASSERT_LE(page.actors_size(), 3);
    listed.insert(page.actors().begin(), page.actors().end());
    request.set_page_token(page.next_page_token());
  } while (!request.page_token().empty());
  EXPECT_EQ(listed, stored);
  request.set_type("diar");
  EXPECT_THAT(Call(&ActorInspector::ListVirtualActors, request).value().actors(), IsEmpty());
}

TEST_F(InspectionTest, AnActorIsDescribedWithoutBeingActivated) {
  StartCluster();
  Write("diary:a", {"1", "2", "3"});
  const std::string owner = Ask("diary:a", Plan()).value().node();
  api::DescribeActorResponse diary = Describe("diary:a").value();
  EXPECT_EQ(diary.owner(), owner);
  EXPECT_THAT(diary.host(), AnyOf("n2", "n3"));
  EXPECT_TRUE(diary.durable() && diary.active());
  EXPECT_EQ(diary.state().type(), "troupe.inspection.v1.DiaryState");
  EXPECT_EQ(diary.state().schema_version(), 2);
  EXPECT_EQ(diary.state().json(), R"({"notes":2})");
  EXPECT_EQ(diary.journal().ShortDebugString(), "first: 1 last: 3 snapshot: 2");
  ASSERT_EQ(diary.reminders_size(), 3);
  EXPECT_NEAR(static_cast<double>(diary.reminders(0).due_ms() - diary.written_ms()), 3'600'000, 1000);
  EXPECT_EQ(diary.reminders(1).interval_ms(), 7'200'000);
  EXPECT_EQ(diary.reminders(2).cron(), "0 0 29 2 *");

  const uint64_t version = diary.version();
  EXPECT_GT(version, 0);
  RunFor(2 * VirtualOptions().idle_timeout);
  EXPECT_THAT(JsonOf(Events("diary:a", 3).value()), ElementsAre(R"({"text":"3"})"));
  EXPECT_EQ(Describe("diary:never").value().version(), 0);
  EXPECT_FALSE(Describe("pad:never").value().durable());
  diary = Describe("diary:a").value();
  EXPECT_FALSE(diary.active());
  EXPECT_EQ(diary.version(), version);
  EXPECT_EQ(Types().types(0).active(), 0);
}

TEST_F(InspectionTest, EventsArePagedByCountAndBySizeFromTheOldestThatIsKept) {
  settings_.keep_events = 3;
  StartCluster();
  Write("diary:a", {"1", "2", "3", "4", "5", "6"});
  api::ReadEventsResponse page = Events("diary:a", 1, 2).value();
  EXPECT_THAT(JsonOf(page), ElementsAre(R"({"text":"4"})", R"({"text":"5"})"));
  EXPECT_EQ(std::vector({page.first(), page.last(), page.next()}), std::vector<uint64_t>({4, 6, 6}));
  EXPECT_EQ(Events("diary:a", 6, 1).value().next(), 0);
  EXPECT_THAT(Events("diary:a", 7).value().events(), IsEmpty());

  Write("diary:large", {std::string(300 << 10, 'a'), "b"});
  page = Events("diary:large").value();
  ASSERT_EQ(page.events_size(), 1);
  EXPECT_GT(page.events(0).event().json().size(), 300 << 10);
  EXPECT_EQ(page.next(), 2);
}

TEST_F(InspectionTest, ADeletedJournalIsHiddenAtOnceAndPurgedThroughAFailover) {
  StartCluster({"n1", "n2", "n3"});
  Forward forward;
  forward.set_to("diary:a");
  forward.set_count(400);
  for (int i = 0; i < 5; ++i) {
    ASSERT_EQ(Ask("diary:sender", forward).status(), absl::OkStatus());
    RunFor(absl::Seconds(2));
  }
  const api::DescribeActorResponse before = Describe("diary:a").value();
  ASSERT_EQ(before.journal().last(), 2000);
  ASSERT_TRUE(Delete("diary:a"));
  EXPECT_THAT(Events("diary:a").value().events(), IsEmpty());
  cluster_.Kill(before.owner());
  cluster_.Start(before.owner());
  RunFor(absl::Seconds(20));
  EXPECT_EQ(EventRows("diary:a"), 0);
  EXPECT_FALSE(Describe("diary:a").value().has_journal());

  // The numbers go on, also after the receipts have expired.
  RunFor(absl::Minutes(3));
  Write("diary:a", {"1", "2"});
  EXPECT_EQ(Events("diary:a").value().events(0).sequence(), 2001);
  EXPECT_EQ(Describe("diary:a").value().state().json(), R"({"notes":2})");
}

TEST_F(InspectionTest, AJournalWithGapsIsReplayedTruncatedAndPurged) {
  constexpr uint64_t kFirstFloor = uint64_t{1} << 40;
  constexpr uint64_t kSecondFloor = uint64_t{1} << 41;
  settings_.keep_events = 4;
  StartCluster();
  Write("diary:a", {"1", "2"});
  ASSERT_EQ(cluster_.RaiseNumberFloor(kFirstFloor), absl::OkStatus());
  Write("diary:a", {"3", "4"});
  Write("diary:new", {"1"});
  EXPECT_THAT(EventNumbers("diary:a"), ElementsAre(1, 2, kFirstFloor + 1, kFirstFloor + 2));
  EXPECT_THAT(EventNumbers("diary:a", /*from=*/100), ElementsAre(kFirstFloor + 1, kFirstFloor + 2));
  EXPECT_EQ(Describe("diary:new").value().journal().first(), kFirstFloor + 1);
  EXPECT_EQ(Events("diary:new").value().gaps(0).last(), kFirstFloor);

  for (const char* host : {"n2", "n3"}) {
    cluster_.Kill(host);
    cluster_.Start(host);
    RunFor(absl::Seconds(20));
  }
  ASSERT_EQ(cluster_.RaiseNumberFloor(kSecondFloor), absl::OkStatus());
  Write("diary:a", {"5", "6", "7"});
  EXPECT_THAT(EventNumbers("diary:a"),
              ElementsAre(kFirstFloor + 2, kSecondFloor + 1, kSecondFloor + 2, kSecondFloor + 3));
  EXPECT_EQ(EventRows("diary:a"), 4);
  EXPECT_EQ(Describe("diary:a").value().state().json(), R"({"notes":7})");

  ASSERT_TRUE(Delete("diary:a"));
  RunFor(absl::Seconds(1));
  EXPECT_EQ(EventRows("diary:a"), 0);
  Write("diary:a", {"1"});
  EXPECT_THAT(EventNumbers("diary:a"), ElementsAre(kSecondFloor + 4));
}

TEST_F(InspectionTest, ABuiltInTypeStaysListedWithoutItsNodes) {
  StartCluster({"n3"});
  for (const char* name : {"n1", "n2", "n3"}) cluster_.Kill(name);
  StartCluster({});
  const api::ListTypesResponse types = Types();
  ASSERT_EQ(types.types_size(), 1) << "the other type is not durable";
  EXPECT_EQ(types.types(0).messages_size(), 3);
  EXPECT_EQ(Tell("diary:a", NoteOf("1")), absl::OkStatus());
}

TEST_F(InspectionTest, StoredDataIsShownWithoutALiveHostAndForASuspendedActor) {
  StartCluster({"n3"});
  Write("diary:a", {"1", "2"});
  cluster_.Kill("n3");
  RunFor(absl::Minutes(1));
  ASSERT_EQ(Tell("diary:a", NoteOf("3")), absl::OkStatus());
  RunFor(absl::Seconds(20));
  api::DescribeActorResponse diary = Describe("diary:a").value();
  EXPECT_EQ(diary.host(), "");
  EXPECT_EQ(diary.state().json(), "");
  DiaryState state;
  EXPECT_TRUE(state.ParseFromString(diary.state().protobuf()));
  EXPECT_EQ(state.notes(), 2);
  EXPECT_EQ(diary.inbox().size(), 1);
  EXPECT_NEAR(static_cast<double>(diary.inbox().oldest_age_ms()), 20'000, 1000);
  EXPECT_THAT(JsonOf(Events("diary:a").value()), ElementsAre("", ""));

  settings_.schema_version = 1;
  cluster_.Start("n3");
  RunFor(absl::Minutes(1));
  EXPECT_EQ(Ask("diary:a", NoteOf("4")).status().code(), StatusCode::kFailedPrecondition);
  diary = Describe("diary:a").value();
  EXPECT_EQ(diary.state().schema_version(), 2);
  EXPECT_EQ(diary.state().json(), R"({"notes":2})");
  EXPECT_EQ(diary.inbox().size(), 1);
}

TEST_F(InspectionTest, AFailingInboxIsShown) {
  settings_.rejects_notes = true;
  StartCluster();
  Forward forward;
  forward.set_to("diary:b");
  forward.set_count(100);
  for (int i = 0; i < 5; ++i) {
    ASSERT_EQ(Ask("diary:a", forward).status(), absl::OkStatus());
    RunFor(absl::Seconds(1));
  }
  const api::QueueInfo inbox = Describe("diary:b").value().inbox();
  EXPECT_EQ(inbox.size(), 5 * 100);
  EXPECT_EQ(inbox.failures(), 4);
  EXPECT_THAT(inbox.last_error(), HasSubstr("no ink"));
  EXPECT_GE(inbox.oldest_age_ms(), 4000);
  RunFor(kAllAttempts);
  EXPECT_EQ(Letters("diary:b").value().dead_letters(0).sender(), "diary:a");
}

TEST_F(InspectionTest, DeadLettersAreListedDiscardedAndReplayedInOrder) {
  settings_.rejects_notes = true;
  StartCluster();
  for (const char* text : {"1", "2", "3", "4"}) ASSERT_EQ(Tell("diary:a", NoteOf(text)), absl::OkStatus());
  RunFor(4 * kAllAttempts);
  EXPECT_EQ(Describe("diary:a").value().dead_letters(), 4);
  const api::ListDeadLettersResponse first = Letters("diary:a", 0, 2).value();
  ASSERT_EQ(first.dead_letters_size(), 2);
  const api::DeadLetterInfo& letter = first.dead_letters(1);
  EXPECT_EQ(letter.message().json(), R"({"text":"2"})");
  EXPECT_THAT(letter.error(), HasSubstr("no ink"));
  EXPECT_GT(letter.failed_ms(), letter.sent_ms());
  const api::ListDeadLettersResponse second = Letters("diary:a", first.next(), 2).value();
  ASSERT_EQ(second.dead_letters_size(), 2);
  EXPECT_EQ(second.next(), 0);

  settings_.rejects_notes = false;
  EXPECT_EQ(Replay("diary:a", letter.number(), /*discard=*/true).value().count(), 1);
  EXPECT_EQ(Replay("diary:a", letter.number(), /*discard=*/false).status().code(), StatusCode::kNotFound);
  EXPECT_EQ(Replay("diary:a", second.dead_letters(1).number(), /*discard=*/false).value().count(), 1);
  EXPECT_EQ(Replay("diary:a", 0, /*discard=*/false).value().count(), 2);
  EXPECT_EQ(Replay("diary:a", 0, /*discard=*/false).value().count(), 0);
  RunFor(absl::Seconds(1));
  EXPECT_THAT(JsonOf(Events("diary:a").value()), ElementsAre(R"({"text":"4"})", R"({"text":"1"})", R"({"text":"3"})"));
  EXPECT_THAT(Letters("diary:a").value().dead_letters(), IsEmpty());
}

TEST_F(InspectionTest, ADeadLetterAfterARestoreHasANumberThatNoEarlierClusterHasUsed) {
  constexpr uint64_t kFloor = uint64_t{1} << 40;
  settings_.rejects_notes = true;
  StartCluster();
  ASSERT_EQ(Tell("diary:a", NoteOf("old")), absl::OkStatus());
  ASSERT_EQ(cluster_.RaiseNumberFloor(kFloor), absl::OkStatus());
  ASSERT_EQ(Tell("diary:a", NoteOf("new")), absl::OkStatus());
  RunFor(2 * kAllAttempts);
  const api::ListDeadLettersResponse letters = Letters("diary:a").value();
  ASSERT_EQ(letters.dead_letters_size(), 2);
  EXPECT_EQ(letters.dead_letters(1).number(), kFloor + 1);
  EXPECT_EQ(Replay("diary:a", letters.dead_letters(0).number() + 1, /*discard=*/true).status().code(),
            StatusCode::kNotFound);

  settings_.rejects_notes = false;
  EXPECT_EQ(Replay("diary:a", 0, /*discard=*/false).value().count(), 2);
  RunFor(absl::Seconds(1));
  EXPECT_THAT(JsonOf(Events("diary:a").value()), ElementsAre(R"({"text":"old"})", R"({"text":"new"})"));
}

TEST_F(InspectionTest, AMalformedNameOrAnUnknownTypeIsRejected) {
  StartCluster();
  const std::vector<std::pair<std::string, StatusCode>> cases = {{"", StatusCode::kInvalidArgument},
                                                                 {"diary", StatusCode::kInvalidArgument},
                                                                 {"diary:", StatusCode::kInvalidArgument},
                                                                 {"diary:\n", StatusCode::kInvalidArgument},
                                                                 {"dairy:a", StatusCode::kNotFound}};
  for (const auto& [name, code] : cases) {
    for (const absl::Status& status : {Describe(name).status(), Events(name).status(), Letters(name).status(),
                                       Replay(name, 0, /*discard=*/true).status()}) {
      EXPECT_EQ(status.code(), code) << name << ": " << status;
    }
  }
}

}  // namespace
}  // namespace troupe::inspection::v1
