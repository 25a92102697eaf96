#include "kvstore/etcd/etcd_service.h"

#include <google/protobuf/text_format.h>

#include <algorithm>
#include <map>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/owner/keyspace_client.h"
#include "kvstore/etcd/owner/keyspace_host.h"
#include "kvstore/service/test_service.h"

namespace troupe::etcd {
namespace {

constexpr size_t kReplyLimit = 6 << 20;

template <typename Message>
Message Parsed(const std::string& text) {
  Message message;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message;
}

// Describes each response as "ID@REVISION", its flags, and its events as "+KEY" or "-KEY" with "<" for a prev_kv.
struct Client : ClientSink {
  void Send(std::string_view bytes) override {
    etcdserverpb::WatchResponse response;
    ASSERT_TRUE(response.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())));
    std::string text =
        absl::StrCat(response.watch_id(), "@", response.header().revision(), response.created() ? " created" : "",
                     response.canceled() ? " canceled" : "", response.fragment() ? " fragment" : "");
    if (response.compact_revision() != 0) absl::StrAppend(&text, " below ", response.compact_revision());
    for (const etcdserverpb::Event& event : response.events()) {
      absl::StrAppend(&text, event.type() == etcdserverpb::Event::PUT ? " +" : " -", event.kv().key(),
                      event.has_prev_kv() ? "<" : "");
      absl::StrAppend(&events[response.watch_id()], event.kv().key(), "@", event.kv().mod_revision(),
                      event.has_prev_kv() ? "< " : " ");
    }
    responses.push_back(text);
    if (stalled) unread += bytes.size();
  }
  size_t unread_bytes() const override { return unread; }
  void WhenRead(std::function<void()> then) override { when_read = std::move(then); }
  bool Recall() override {
    if (unread == 0) return false;
    responses.pop_back();
    unread = 1;
    return true;
  }
  void Finish(const absl::Status& status) override { end = status; }

  void Run() {
    if (!end.ok()) session = nullptr;
    if (!stalled || session == nullptr) unread = 0;
    if (unread == 0 && when_read != nullptr) std::exchange(when_read, nullptr)();
  }

  std::unique_ptr<ClientSession<etcdserverpb::WatchRequest>> session;
  std::vector<std::string> responses;
  std::map<int64_t, std::string> events;  // by watch ID, as "KEY@REVISION"; Recall does not change them
  bool stalled = false;
  size_t unread = 0;
  std::function<void()> when_read;
  absl::Status end;
};

// Refuses some reads, as a shard with a full queue does.
struct BusyHost : ShardListener {
  explicit BusyHost(std::shared_ptr<ShardListener> host) : host(std::move(host)) {}

  void OnLeadershipGained(ShardId shard, SlotRange slots, raft::Term term) override {
    host->OnLeadershipGained(shard, slots, term);
  }
  void OnLeadershipLost(ShardId shard) override { host->OnLeadershipLost(shard); }
  void OnSystemRowWritten(ShardId shard, const KeyWrite& write) override { host->OnSystemRowWritten(shard, write); }
  void OnCall(ShardId shard, const ConfirmedState* state, ListenerCall& call, Reply<ListenerAnswer>& reply) override {
    if (call.writes || ++reads > refusals) return host->OnCall(shard, state, call, reply);
    std::exchange(reply, {})(absl::ResourceExhaustedError("the queue is full"));
  }

  std::shared_ptr<ShardListener> host;
  int reads = 0;
  int refusals = 0;
};

class EtcdServiceTest : public LoneStoreFixture {
 protected:
  EtcdServiceTest() : LoneStoreFixture(1) {
    GiveRoutesAMap();
    // Pages end in the middle of ranges and revisions.
    // The owner allows larger replies than the service, as a leader with more memory does.
    service_.host().set_options({.limits = {.page_rows = 3}});
    StartStore(host_);
    Run(absl::Seconds(1));
  }
  ~EtcdServiceTest() override {
    system_.reset();
    for (const auto& client : clients_) client->session = nullptr;
  }

  void Run(Duration time = absl::Milliseconds(200)) {
    for (; time > absl::ZeroDuration(); time -= absl::Milliseconds(5)) {
      for (const auto& client : clients_) client->Run();
      simulator_.RunFor(absl::Milliseconds(5));
    }
  }

  template <typename Request, typename Response>
  absl::StatusOr<Response> Call(void (EtcdService::*method)(const KeyspaceCaller&, Request, Duration, Done<Response>),
                                const std::string& request, const KeyspaceCaller& caller = kDefaultKeyspace) {
    std::optional<absl::StatusOr<Response>> result;
    (service_.*method)(caller, Parsed<Request>(request), absl::Seconds(5),
                       [&result](absl::StatusOr<Response> response) { result = std::move(response); });
    while (!result.has_value()) Run(absl::Milliseconds(5));
    if (result->ok()) {
      EXPECT_GT((*result)->header().revision(), 0);
      EXPECT_EQ((*result)->header().cluster_id(), service_.LocalHeader(kDefaultKeyspace).cluster_id());
      (*result)->clear_header();
    }
    return *std::move(result);
  }

  // Each character is a key.
  void Put(const std::string& keys, const std::string& value = "v") {
    for (const char key : keys) {
      ASSERT_TRUE(Call(&EtcdService::Put, absl::StrCat("key: '", std::string(1, key), "' value: '", value, "'")).ok());
      Run(absl::Milliseconds(50));
    }
  }

  // Returns the revision, if all writes were made this way.
  int64_t PutTogether(const std::set<std::string>& keys) {
    std::string request;
    for (const std::string& key : keys) absl::StrAppend(&request, "success { request_put { key: '", key, "' } }");
    EXPECT_TRUE(Call(&EtcdService::Txn, request).ok());
    return ++revision_;
  }

  static void Resume(Client& client, const std::string& key, int64_t revision, const std::string& options = "") {
    client.session->Receive(Parsed<etcdserverpb::WatchRequest>(
        absl::StrCat("create_request { key: '", key, "' start_revision: ", revision, " ", options, " }")));
  }

  std::string Keys(const std::string& options) {
    etcdserverpb::RangeResponse response;
    service_.Range(kDefaultKeyspace, Parsed<etcdserverpb::RangeRequest>("key: 'a' range_end: 'z' " + options),
                   kMaxTimeout, nullptr, [&response](const auto& result) { response = result.value(); });
    Run();
    EXPECT_EQ(response.header().cluster_id(), service_.LocalHeader(kDefaultKeyspace).cluster_id());
    std::string keys;
    for (const auto& item : response.kvs()) keys += item.key();
    return absl::StrCat(keys, response.more() ? "... of " : " of ", response.count());
  }

  Client& Connect(bool require_leader = false, const std::string& keyspace = kDefaultKeyspace) {
    const auto& client = clients_.emplace_back(std::make_shared<Client>());
    client->session = service_.Watch(keyspace, require_leader, client);
    return *client;
  }

  // Returns the responses since the last call.
  std::string Send(Client& client, const std::string& request) {
    client.session->Receive(Parsed<etcdserverpb::WatchRequest>(request));
    return Take(client);
  }
  std::string Take(Client& client) {
    Run();
    return absl::StrJoin(std::exchange(client.responses, {}), ", ");
  }

  Client& WatchAll(const std::string& options = "") {
    Client& client = Connect();
    Send(client, "create_request { key: 'a' range_end: 'z' " + options + " }");
    return client;
  }

  int64_t revision_ = 1;
  const std::string large_ = std::string(1'000'000, 'x');
  Router small_router_{cluster_, routes_, Random(2), {.read_bytes = kReplyLimit, .etcd_reply_bytes = kReplyLimit}};
  EtcdService service_{cluster_, small_router_, disk_.disk(), Random(3)};
  const std::shared_ptr<BusyHost> host_ = std::make_shared<BusyHost>(service_.listener());
  std::vector<std::shared_ptr<Client>> clients_;
};

TEST_F(EtcdServiceTest, ACallerWithRangesUsesOnlyLeasesWhoseKeysAreWithinThem) {
  const KeyspaceCaller limited(kDefaultKeyspace,
                               std::make_shared<KeyRangeSet>(std::vector<KeyBounds>{{"b", "d"}, {"f", "h"}}));
  const auto outcomes = [&](int lease) {
    const std::string put = absl::StrCat("key: 'b' lease: ", lease), id = absl::StrCat("ID: ", lease);
    return std::vector{
        Call(&EtcdService::Put, put, limited).status(),
        Call(&EtcdService::Txn, "failure { request_txn { success { request_put { " + put + " } } } }", limited)
            .status(),
        Call(&EtcdService::LeaseKeepAlive, id, limited).status(),
        Call(&EtcdService::LeaseTimeToLive, id + " keys: true", limited).status(),
        Call(&EtcdService::LeaseRevoke, id, limited).status()};
  };
  int lease = 0;
  // The foreign key lies before, between and behind the ranges.
  for (const std::string keys : {"cg", "acg", "cdg", "cgh"}) {
    ASSERT_TRUE(Call(&EtcdService::LeaseGrant, absl::StrCat("TTL: 600 ID: ", ++lease)).ok());
    for (const char key : keys) {
      ASSERT_TRUE(Call(&EtcdService::Put, absl::StrCat("key: '", std::string(1, key), "' lease: ", lease)).ok());
    }
    EXPECT_EQ(outcomes(lease), std::vector(5, keys == "cg" ? absl::OkStatus() : kPermissionDenied())) << keys;
  }
  EXPECT_EQ(Keys(""), "acdgh of 5");
}

TEST_F(EtcdServiceTest, FiltersAndSortsBeforeTheLimit) {
  EXPECT_EQ(Keys(""), " of 0");
  Put("gfedcba");
  EXPECT_EQ(Keys("limit: 7"), "abcdefg of 7");
  EXPECT_EQ(Keys("limit: 2"), "ab... of 7");
  EXPECT_EQ(Keys("limit: 2 count_only: true"), " of 7");
  EXPECT_EQ(Keys("limit: 2 revision: 4"), "ef... of 3");
  EXPECT_EQ(Keys("limit: 2 max_mod_revision: 3"), "fg of 7");
  EXPECT_EQ(Keys("limit: 2 sort_target: CREATE sort_order: ASCEND"), "gf... of 7");
  EXPECT_EQ(Keys("limit: 2 sort_target: CREATE"), "cb... of 7");
  EXPECT_EQ(Keys("limit: 1 sort_target: CREATE sort_order: DESCEND max_create_revision: 5"), "d... of 7");
  EXPECT_EQ(Keys("limit: 2 sort_target: VERSION sort_order: DESCEND"), "ab... of 7");
}

TEST_F(EtcdServiceTest, EachOperationSeesTheEarlierOnes) {
  Put("a");
  const auto response = Call(&EtcdService::Txn, R"(
      success { request_range { key: 'b' } }
      success { request_txn { compare { key: 'a' version: 9 } failure { request_put { key: 'b' prev_kv: true } } } }
      success { request_delete_range { key: 'a' prev_kv: true } }
      success { request_range { key: 'a' range_end: 'z' } })");
  const auto expected = Parsed<etcdserverpb::TxnResponse>(R"(
      succeeded: true
      responses { response_range { header { revision: 2 } } }
      responses { response_txn { header {} responses { response_put { header { revision: 3 } } } } }
      responses { response_delete_range { header { revision: 3 } deleted: 1
                  prev_kvs { key: 'a' create_revision: 2 mod_revision: 2 version: 1 value: 'v' } } }
      responses { response_range { header { revision: 3 } count: 1
                  kvs { key: 'b' create_revision: 3 mod_revision: 3 version: 1 } } })");
  EXPECT_EQ(response.value().DebugString(), expected.DebugString());
}

TEST_F(EtcdServiceTest, ReadsManyOperationsOfAnySize) {
  Put("a");
  Put("b", large_);
  std::string request;
  for (int i = 0; i < 128; ++i)
    absl::StrAppend(&request, "success { request_range { key: '", i % 30 ? "a" : "b", "' } }");
  const auto response = Call(&EtcdService::Txn, request).value();
  for (int i = 0; i < 128; ++i) {
    const auto& range = response.responses(i).response_range();
    ASSERT_EQ(range.kvs_size(), 1);
    EXPECT_EQ(range.count(), 1);
    EXPECT_EQ(range.kvs(0).value().size(), i % 30 ? 1 : large_.size());
  }
}

TEST_F(EtcdServiceTest, ACommittedTransactionRetriesItsOneReadUntilTheDeadline) {
  service_.host().set_options({});
  std::string request = "success { request_put { key: 'a' } }";
  for (int i = 0; i < 100; ++i) request += "success { request_range { key: 'a' } }";
  host_->refusals = 5;
  EXPECT_EQ(Call(&EtcdService::Txn, request).value().responses(100).response_range().kvs(0).version(), 1);
  EXPECT_EQ(host_->reads, 6);
  host_->refusals = 1000;
  EXPECT_EQ(Call(&EtcdService::Txn, request).status(), kTimedOut());
}

TEST_F(EtcdServiceTest, DescribesALeaseWithItsKeys) {
  EXPECT_EQ(Call(&EtcdService::LeaseGrant, "ID: 5 TTL: 60").value().ShortDebugString(), "ID: 5 TTL: 60");
  ASSERT_TRUE(Call(&EtcdService::Put, "key: 'a' lease: 5").ok());
  EXPECT_EQ(Call(&EtcdService::LeaseTimeToLive, "ID: 5 keys: true").value().keys_size(), 1);
  EXPECT_EQ(Call(&EtcdService::LeaseTimeToLive, "ID: 6").value().ShortDebugString(), "ID: 6 TTL: -1");
}

TEST_F(EtcdServiceTest, OnlyRepliesAboveTheLimitFail) {
  Put("abcdefg", large_);
  int finished = 0;
  for (int i = 0; i < 12; ++i) {
    const bool fits = i % 2 == 0;
    auto request = Parsed<etcdserverpb::RangeRequest>(fits ? "key: 'a' range_end: 'g'" : "key: 'a' range_end: 'z'");
    service_.Range(kDefaultKeyspace, request, absl::Seconds(5), nullptr, [&finished, fits](const auto& response) {
      EXPECT_EQ(response.status().code(), fits ? absl::StatusCode::kOk : absl::StatusCode::kResourceExhausted);
      ++finished;
    });
  }
  Run(absl::Seconds(2));
  EXPECT_EQ(finished, 12);

  const std::string read = "success { request_range { key: 'a' range_end: 'z' } }";
  EXPECT_TRUE(absl::IsResourceExhausted(Call(&EtcdService::Txn, read).status()));
  EXPECT_EQ(Call(&EtcdService::Txn, read + "success { request_put { key: 'z' } }").status(), kRequestTooLarge());
}

TEST_F(EtcdServiceTest, AnUnreadReplyDelaysOnlyLargeOnesAndNotForLong) {
  Put("abcd", large_);
  std::vector<std::shared_ptr<void>> unread;
  const auto keep = [&unread](std::shared_ptr<void> memory) { unread.push_back(std::move(memory)); };
  const auto request = Parsed<etcdserverpb::RangeRequest>("key: 'a' range_end: 'z'");
  for (int i = 0; i < 3; ++i) service_.Range(kDefaultKeyspace, request, kMaxTimeout, keep, [](const auto&) {});
  Run();
  EXPECT_EQ(Keys("keys_only: true limit: 1"), "a... of 4");
  ASSERT_EQ(unread.size(), 1u);
  unread[0] = nullptr;
  Run();
  EXPECT_EQ(unread.size(), 2u);
  Run(absl::Seconds(4));
  EXPECT_EQ(unread.size(), 3u);
}

TEST_F(EtcdServiceTest, NumbersAndRefusesWatchesLikeEtcd) {
  Client& client = Connect();
  EXPECT_EQ(Send(client, "create_request { key: 'a' watch_id: 1 }"), "1@1 created");
  EXPECT_EQ(Send(client, "create_request { key: 'a' filters: NOPUT }"), "0@1 created");
  EXPECT_EQ(Send(client, "create_request { key: 'b' }"), "2@1 created");
  for (const std::string bad : {"key: 'a' watch_id: 2", "key: 'a' range_end: 'a'", "key: 'a' start_revision: -1"}) {
    EXPECT_EQ(Send(client, "create_request { " + bad + " }"), "-1@1 created canceled");
  }
  Put("ac");
  EXPECT_EQ(Send(client, "cancel_request { watch_id: 1 }"), "1@2 +a, 1@3 canceled");
  Put("a");
  EXPECT_EQ(Send(client, "cancel_request { watch_id: 1 }"), "");
  EXPECT_EQ(service_.counters().watches, 2u);
  client.session = nullptr;
  Run();
  EXPECT_EQ(service_.counters().watches + service_.counters().watch_streams, 0u);
}

TEST_F(EtcdServiceTest, ReportsProgressOnlyAfterAllEvents) {
  Put("abbbbab");
  Client& client = Connect();
  EXPECT_EQ(Send(client, "progress_request {}"), "");
  client.session->Receive(Parsed<etcdserverpb::WatchRequest>("create_request { key: 'a' start_revision: 1 }"));
  EXPECT_EQ(Send(client, "progress_request {}"), "0@8 created, 0@4 +a, 0@8 +a, -1@8");
  Send(client, "create_request { key: 'c' start_revision: 9 progress_notify: true }");
  Run(absl::Seconds(5));
  EXPECT_EQ(Send(client, "progress_request {}"), "");
  Put("b");
  Run(absl::Seconds(5));
  EXPECT_EQ(Send(client, "progress_request {}"), "1@9, -1@9");
}

TEST_F(EtcdServiceTest, LaggingWatchesOfAllStreamsShareAScan) {
  constexpr int kWatches = 300, kRounds = 10;
  service_.host().set_options({.limits = {.page_rows = 200}});
  std::set<std::string> keys;
  for (int i = 0; i < kWatches; ++i) keys.insert(absl::StrCat(i));
  for (int round = 0; round < kRounds; ++round) PutTogether(keys);
  for (int i = 0; i < kWatches; ++i) {
    Resume(Connect(), absl::StrCat(i), 2 + i % kRounds);
    if (i % 10 == 0) Run(absl::Milliseconds(5));
  }
  Run(absl::Seconds(5));
  for (int i = 0; i < kWatches; ++i) {
    std::string expected;
    for (int at = 2 + i % kRounds; at <= revision_; ++at) absl::StrAppend(&expected, i, "@", at, " ");
    EXPECT_EQ(clients_[i]->events[0], expected);
  }
  EXPECT_GE(service_.counters().events_scanned, uint64_t{kWatches} * kRounds);
  EXPECT_LE(service_.counters().events_scanned, uint64_t{8} * kWatches * kRounds);
}

TEST_F(EtcdServiceTest, WatchesThatResumeAnywhereGetEachEventOnceWhileOthersStall) {
  struct Watch {
    std::string from, to;
    int64_t start;
    bool prev_kv;
  };
  constexpr size_t kStreams = 6;
  Random random(7);
  std::vector<Watch> watches;
  std::map<int64_t, std::set<std::string>> history;
  for (int step = 0; step < 300; ++step) {
    service_.host().set_options({.limits = {.page_rows = 1 + random.Below(150)}});
    std::set<std::string> keys;
    for (uint64_t left = 1 + random.Below(20); left > 0; --left) keys.insert(absl::StrCat(100 + random.Below(200)));
    history[PutTogether(keys)] = keys;
    if (step < 150) continue;
    if (clients_.size() < kStreams) Connect().stalled = step % 3 == 0;
    const uint64_t first = 100 + random.Below(200), width = 1 + random.Below(step % 5 == 0 ? 50 : 2);
    const Watch watch{absl::StrCat(first), absl::StrCat(first + width),
                      1 + static_cast<int64_t>(random.Below(revision_ + 3)), random.PerMille(500)};
    Resume(*clients_[watches.size() % kStreams], watch.from, watch.start,
           absl::StrCat("range_end: '", watch.to, "' prev_kv: ", watch.prev_kv));
    watches.push_back(watch);
  }
  const auto expected = [&history](const Watch& watch) {
    std::string events;
    std::set<std::string> existing;
    for (const auto& [revision, keys] : history) {
      for (auto key = keys.lower_bound(watch.from); key != keys.lower_bound(watch.to); ++key) {
        const bool has_previous = !existing.insert(*key).second && watch.prev_kv;
        if (revision >= watch.start) absl::StrAppend(&events, *key, "@", revision, has_previous ? "< " : " ");
      }
    }
    return events;
  };
  for (int round = 0; round < 2; ++round) {
    Run(absl::Seconds(20));
    for (size_t i = 0; i < watches.size(); ++i) {
      Client& client = *clients_[i % kStreams];
      if (client.stalled) continue;
      EXPECT_EQ(client.events[static_cast<int64_t>(i / kStreams)], expected(watches[i])) << i;
    }
    for (const auto& client : clients_) client->stalled = false;
  }
}

TEST_F(EtcdServiceTest, FetchesThePreviousValuesThatTheFeedDidNotAskFor) {
  WatchAll();
  Put("aa");
  Client& client = Connect();
  EXPECT_EQ(Send(client, "create_request { key: 'a' start_revision: 2 prev_kv: true }"), "0@3 created, 0@3 +a +a<");
  // The poll that brings this began before the watch.
  Put("a");
  EXPECT_EQ(Take(client), "0@4 +a<");
  const uint64_t scanned = service_.counters().events_scanned;
  WatchAll("prev_kv: true").session = nullptr;
  Run(absl::Seconds(4));
  Put("a");
  EXPECT_EQ(Take(client), "0@5 +a<");
  EXPECT_EQ(service_.counters().events_scanned, scanned);
}

TEST_F(EtcdServiceTest, ACompactionAppliesToRecentEventsToo) {
  Client& client = WatchAll();
  Put("aaa");
  ASSERT_TRUE(Call(&EtcdService::Compact, "revision: 3").ok());
  EXPECT_EQ(Take(client), "0@2 +a, 0@3 +a, 0@4 +a");
  EXPECT_EQ(Send(client, "create_request { key: 'a' start_revision: 2 }"), "1@4 created, 1@0 canceled below 3");
  EXPECT_EQ(Send(client, "create_request { key: 'a' start_revision: 3 prev_kv: true }"), "2@4 created, 2@4 +a +a<");
}

TEST_F(EtcdServiceTest, SplitsARevisionOnlyIntoFragments) {
  Put("abcdefg", large_);
  Client &keys = WatchAll(), &too_much = WatchAll("prev_kv: true"), &whole = Connect(), &fragments = Connect();
  Send(whole, "create_request { key: 'a' range_end: 'f' prev_kv: true }");
  Send(fragments, "create_request { key: 'a' range_end: 'f' prev_kv: true fragment: true }");
  ASSERT_TRUE(Call(&EtcdService::DeleteRange, "key: 'a' range_end: 'z'").ok());
  EXPECT_EQ(Take(keys), "0@9 -a -b -c -d -e -f -g");
  EXPECT_EQ(Take(too_much), "0@0 canceled below 10");
  EXPECT_EQ(Take(whole), "0@9 -a< -b< -c< -d< -e<");
  EXPECT_EQ(Take(fragments), "0@9 fragment -a< -b<, 0@9 fragment -c< -d<, 0@9 -e<");
}

TEST_F(EtcdServiceTest, AStalledWatcherCatchesUpUnlessItsEventsArePurged) {
  Client &early = WatchAll(), &late = WatchAll();
  early.stalled = late.stalled = true;
  Put("abcdefg", large_);
  Run(absl::Seconds(10));
  EXPECT_EQ(Take(early), "0@2 +a");
  early.stalled = false;
  EXPECT_EQ(Take(early), "0@3 +b, 0@4 +c, 0@5 +d, 0@6 +e, 0@7 +f, 0@8 +g");
  ASSERT_TRUE(Call(&EtcdService::Compact, "revision: 8").ok());
  Run(absl::Seconds(70));
  late.stalled = false;
  EXPECT_EQ(Take(late), "0@2 +a, 0@0 canceled below 8");
}

TEST_F(EtcdServiceTest, StalledWatchersGiveTheirMemoryToOthers) {
  for (int i = 0; i < 12; ++i) WatchAll().stalled = true;
  Client &large = WatchAll(), &small = Connect();
  Send(small, "create_request { key: 'z' }");
  Put("a", large_);
  Put("z");
  EXPECT_EQ(Take(small), "0@3 +z");
  size_t unread = 0;
  for (const auto& client : clients_) unread += client->unread;
  EXPECT_LT(unread, kReplyLimit);
  EXPECT_EQ(Take(large), "0@2 +a");

  // The feed forgets the event that was interrupted, so it is read from the leader.
  Put("bcdef", large_);
  for (int i = 0; i < 12; ++i) clients_[i]->stalled = false;
  Run(absl::Seconds(2));
  for (int i = 0; i < 12; ++i) EXPECT_EQ(Take(*clients_[i]), "0@2 +a, 0@4 +b, 0@5 +c, 0@6 +d, 0@7 +e, 0@8 +f");
}

TEST_F(EtcdServiceTest, SoDoWatchersThatReadVerySlowly) {
  for (int i = 0; i < 8; ++i) WatchAll().stalled = true;
  Client& healthy = WatchAll();
  Put("a", large_);
  // They make progress, and so come back for more after each preemption.
  const auto trickle_for = [this](int seconds) {
    for (int step = 0; step < 10 * seconds; ++step) {
      for (const auto& client : clients_) client->unread -= std::min<size_t>(client->unread, 1000);
      Run(absl::Milliseconds(100));
    }
  };
  trickle_for(4);
  Put("b", large_);
  trickle_for(2);
  EXPECT_EQ(Take(healthy), "0@2 +a, 0@3 +b");
  for (const auto& client : clients_) EXPECT_EQ(client->end, absl::OkStatus());
}

TEST_F(EtcdServiceTest, AnInterruptedResponseEndsItsStreamIfItsEventsArePurged) {
  for (int i = 0; i < 8; ++i) WatchAll().stalled = true;
  Put("abcdefg", large_);
  ASSERT_TRUE(Call(&EtcdService::Compact, "revision: 8").ok());
  Run(absl::Seconds(70));
  const auto recalled = std::ranges::find(clients_, 1U, &Client::unread);
  ASSERT_NE(recalled, clients_.end());
  Client& interrupted = **recalled;
  interrupted.stalled = false;
  Run(absl::Seconds(1));
  EXPECT_EQ(Take(interrupted), "");
  EXPECT_TRUE(absl::IsUnavailable(interrupted.end));
}

TEST_F(EtcdServiceTest, AKeyspaceWithTooManyWatchesLosesOnlyNewOnes) {
  (void)KeyspaceClient(small_router_).Write("blue", Parsed<EtcdWrite>("admin { action: CREATE }"), kMaxTimeout);
  const std::string create = "create_request { key: '" + large_ + "' }";
  Client& client = Connect();
  EXPECT_EQ(Send(client, create), "0@1 created");
  EXPECT_EQ(Send(client, create), "-1@1 created canceled");
  EXPECT_EQ(Send(Connect(/*require_leader=*/false, "blue"), create), "0@1 created");
  EXPECT_EQ(Send(client, "cancel_request {}"), "0@1 canceled");
  EXPECT_EQ(Send(client, create), "1@1 created");
}

TEST_F(EtcdServiceTest, AFloodOfRequestsEndsOnlyItsOwnStream) {
  Client &other = WatchAll(), &flooding = Connect();
  const auto request = Parsed<etcdserverpb::WatchRequest>("progress_request {}");
  for (int i = 0; i < 25'000; ++i) flooding.session->Receive(request);
  EXPECT_EQ(Send(other, "progress_request {}"), "-1@1");
  EXPECT_EQ(flooding.end, kTooManyRequests());
}

TEST_F(EtcdServiceTest, NoWatchOutlivesItsKeyspace) {
  Put("a");
  Client &client = WatchAll(), &missing = Connect(/*require_leader=*/false, "missing");
  (void)KeyspaceClient(small_router_)
      .Write(kDefaultKeyspace, Parsed<EtcdWrite>("admin { action: DELETE }"), kMaxTimeout);
  Run(absl::Seconds(3));
  Put("abc");
  EXPECT_EQ(Take(client), "0@0 canceled below 3");
  EXPECT_EQ(missing.end, kNoKeyspace());
}

TEST_F(EtcdServiceTest, EndsOnlyTheStreamsThatRequireALeader) {
  Client &patient = WatchAll(), &impatient = Connect(/*require_leader=*/true);
  Run(absl::Seconds(10));
  store_.Stop();
  Run(absl::Seconds(4));
  EXPECT_TRUE(impatient.end.ok());
  Run(absl::Seconds(7));
  EXPECT_EQ(impatient.end, kNoLeader());
  EXPECT_TRUE(patient.end.ok());
}

}  // namespace
}  // namespace troupe::etcd
