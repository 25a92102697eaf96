// Changes the leader of an etcd keyspace during commits, staged deletions, purges and paged reads. Every reply must
// agree with what the watchers saw, and once the faults end, all work must finish.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kvstore/etcd/etcd_service.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/evaluator.h"
#include "kvstore/etcd/owner/keyspace_host.h"
#include "kvstore/etcd/reply_memory.h"
#include "tests/progress/etcd_history.h"
#include "tests/progress/findings.h"
#include "tests/sim/harness/sim_cluster.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

namespace pb = etcdserverpb;
using etcd::EtcdService;

constexpr const char* kNodes[] = {"n1", "n2", "n3"};
constexpr Duration kCallTimeout = absl::Seconds(4);
constexpr int kLeaseSeconds = 3;

// What all clients know together.
struct Observations {
  explicit Observations(Simulator& simulator) : findings(simulator, /*recovery=*/2 * kCallTimeout) {}

  Findings findings;
  EtcdHistory history{findings};
  int64_t acknowledged = 1;                   // the highest revision in any reply
  int64_t compaction = 0;                     // the highest that was requested
  std::map<int64_t, Instant> lease_promises;  // no lease may end earlier
  std::vector<std::function<void()>> checks;  // run once the history is complete
  int calm_replies = 0;
};

// Watches all keys through one node, and resumes where it was.
class ResumingWatcher : public ClientSink {
 public:
  explicit ResumingWatcher(Observations& seen) : seen_(seen) {}

  void Poll(EtcdService& service, const std::shared_ptr<ClientSink>& self) {
    if (std::exchange(ended_, false)) Disconnect();
    if (when_read_) std::exchange(when_read_, nullptr)();
    pb::WatchRequest request;
    if (session_ == nullptr) {
      session_ = service.Watch(etcd::kDefaultKeyspace, /*require_leader=*/false, self);
      request.mutable_create_request()->set_key("a");
      request.mutable_create_request()->set_range_end("z");
      request.mutable_create_request()->set_start_revision(next_);
      request.mutable_create_request()->set_prev_kv(true);
      session_->Receive(request);
    } else if (++polls_ % 200 == 0) {
      request.mutable_progress_request();
      session_->Receive(request);
    }
  }
  void Disconnect() {
    when_read_ = nullptr;
    session_.reset();
  }
  int64_t next() const { return next_; }

  void Send(std::string_view bytes) override {
    pb::WatchResponse response;
    if (ended_ || !response.ParseFromString(std::string(bytes))) return;
    if (response.canceled()) {
      if (response.compact_revision() <= next_ || response.compact_revision() > seen_.compaction) {
        seen_.findings.Fail("watch", "at ", next_, ": ", response.ShortDebugString());
      }
      next_ = std::max(next_, response.compact_revision());
      ended_ = true;
    } else if (!response.events().empty()) {
      Observe(response);
    } else if (!response.created() && response.header().revision() >= next_) {
      seen_.findings.Fail("watch", "progress overtook revision ", next_);
    }
  }
  size_t unread_bytes() const override { return 0; }
  void WhenRead(std::function<void()> then) override { when_read_ = std::move(then); }
  void Finish(const absl::Status&) override { ended_ = true; }

 private:
  void Observe(const pb::WatchResponse& response) {
    std::map<int64_t, EtcdHistory::Items> revisions;
    for (const pb::Event& event : response.events()) revisions[event.kv().mod_revision()].push_back(event.kv());
    for (const auto& [revision, changes] : revisions) {
      if (revision != next_) return seen_.findings.Fail("watch", "got revision ", revision, " instead of ", next_);
      seen_.history.Observe(next_++, changes);
    }
    for (const pb::Event& event : response.events()) {
      const int64_t revision = event.kv().mod_revision();
      if (!event.has_prev_kv() && revision <= seen_.compaction) continue;
      const EtcdHistory::Items previous(event.has_prev_kv() ? 1 : 0, event.prev_kv());
      if (EtcdHistory::Text(previous) != EtcdHistory::Text(seen_.history.Range(revision - 1, event.kv().key(), ""))) {
        seen_.findings.Fail("watch", "a wrong previous value at ", revision);
      }
    }
  }

  Observations& seen_;
  std::unique_ptr<ClientSession<pb::WatchRequest>> session_;
  std::function<void()> when_read_;
  int64_t next_ = 2;
  int polls_ = 0;
  bool ended_ = false;
};

// Sends random requests through one node, one at a time. Keys from "k" are shared, and those from "l" have leases.
class RandomClient {
 public:
  RandomClient(Observations& seen, int number, Random random)
      : seen_(seen), last_id_(number * 1'000'000), random_(random) {}

  bool busy() const { return busy_; }
  void Disconnect() { busy_ = false; }

  void Send(EtcdService& service, bool may_compact) {
    service_ = &service;
    const uint64_t choice = random_.Below(100);
    if (choice < 25) return Put(SharedKey(), 0);
    if (choice < 45) return CompareAndPut();
    if (choice < 48) return random_.PerMille(500) ? DeleteSharedKeys() : DeleteSharedKeysAndPut();
    if (choice < 51 && may_compact) return Compact();
    if (choice < 70) return List();
    if (lease_ == 0) return Grant();
    if (choice < 90) return Put(absl::StrCat("l", lease_, "/", random_.Below(9)), lease_);
    if (choice < 97) return Renew();
    if (choice < 99) return Revoke();
    lease_ = 0;  // so that it expires
  }

 private:
  std::string SharedKey() { return absl::StrCat("k", random_.Below(12)); }

  // Begins a call, and returns its callback. `value` is what the request may put, if anything.
  template <typename Response, typename Then>
  Done<Response> Begin(Then then, const std::string& value = "") {
    busy_ = true;
    began_ = seen_.findings.Now();
    known_revision_ = seen_.acknowledged;
    return [this, then, value](absl::StatusOr<Response> response) {
      if (!std::exchange(busy_, false)) return;
      if (!response.ok()) return OnError(response.status(), value);
      OnReply(response->header().revision(), std::string(response->GetTypeName()));
      then(*response);
    };
  }

  template <typename Request, typename Response, typename Then>
  void Call(void (EtcdService::*method)(const etcd::KeyspaceCaller&, Request, Duration, Done<Response>),
            const Request& request, Then then, const std::string& value = "") {
    (service_->*method)(etcd::kDefaultKeyspace, request, kCallTimeout, Begin<Response>(then, value));
  }

  void OnReply(int64_t revision, const std::string& type) {
    if (revision < known_revision_) seen_.findings.Fail("stale", type, " at ", revision, " after ", known_revision_);
    seen_.acknowledged = std::max(seen_.acknowledged, revision);
    if (seen_.findings.CalmSince(began_)) ++seen_.calm_replies;
  }

  void OnError(const absl::Status& error, const std::string& value) {
    if (error != etcd::kTimedOut()) ExpectWrittenAt(value, 0);
    if (error == etcd::kLeaseNotFound()) return OnLeaseEnded();
    if (error == etcd::kCompacted()) return;
    if (seen_.findings.CalmSince(began_) || (error != etcd::kTimedOut() && error != etcd::kNoLeader())) {
      seen_.findings.Fail("error", error.ToString());
    }
  }

  void OnLeaseEnded() {
    const auto promise = seen_.lease_promises.find(std::exchange(lease_, 0));
    if (promise != seen_.lease_promises.end() && seen_.findings.Now() < promise->second) {
      seen_.findings.Fail("lease", promise->first, " ended early");
    }
  }

  void ExpectWrittenAt(const std::string& value, int64_t revision) {
    seen_.checks.emplace_back([=, this] {
      const int64_t actual = seen_.history.RevisionOf(value);
      if (actual != revision) seen_.findings.Fail("write", value, " has revision ", actual, " instead of ", revision);
    });
  }

  void ExpectRange(int64_t revision, const std::string& from, const std::string& to, const std::string& text,
                   int64_t count, size_t limit = 0) {
    seen_.checks.emplace_back([=, this] {
      EtcdHistory::Items items = seen_.history.Range(revision, from, to);
      if (std::ssize(items) != count) seen_.findings.Fail("count", count, " from ", from, " at ", revision);
      if (limit != 0 && limit < items.size()) items.resize(limit);
      if (EtcdHistory::Text(items) != text) seen_.findings.Fail("read", text, "instead of ", EtcdHistory::Text(items));
    });
  }

  void Put(const std::string& key, int64_t lease) {
    pb::PutRequest put;
    put.set_key(key);
    put.set_value(absl::StrCat(++last_id_));
    put.set_lease(lease);
    put.set_prev_kv(random_.PerMille(500));
    const auto check = [this, put](const pb::PutResponse& response) {
      const int64_t revision = response.header().revision();
      const EtcdHistory::Items previous(response.has_prev_kv() ? 1 : 0, response.prev_kv());
      ExpectWrittenAt(put.value(), revision);
      if (put.prev_kv()) ExpectRange(revision - 1, put.key(), "", EtcdHistory::Text(previous), std::ssize(previous));
    };
    Call(&EtcdService::Put, put, check, put.value());
  }

  // Creates a key unless it exists, and then reads all shared keys.
  void CompareAndPut() {
    const std::string key = SharedKey(), value = absl::StrCat(++last_id_);
    pb::TxnRequest txn;
    txn.add_compare()->set_key(key);
    pb::PutRequest& put = *txn.add_success()->mutable_request_put();
    put.set_key(key);
    put.set_value(value);
    pb::RangeRequest& range = *txn.add_success()->mutable_request_range();
    range.set_key("k");
    range.set_range_end("l");
    const auto check = [this, key, value](const pb::TxnResponse& response) {
      const int64_t revision = response.header().revision();
      ExpectWrittenAt(value, response.succeeded() ? revision : 0);
      if (response.succeeded()) {
        const pb::RangeResponse& read = response.responses(1).response_range();
        ExpectRange(revision - 1, key, "", "", 0);
        return ExpectRange(revision, "k", "l", EtcdHistory::Text(read.kvs()), read.count());
      }
      seen_.checks.emplace_back([=, this] {
        if (seen_.history.Range(revision, key, "").empty()) seen_.findings.Fail("compare", key, " at ", revision);
      });
    };
    Call(&EtcdService::Txn, txn, check, value);
  }

  void DeleteSharedKeys() {
    pb::DeleteRangeRequest range;
    range.set_key("k");
    range.set_range_end("l");
    range.set_prev_kv(true);
    Call(&EtcdService::DeleteRange, range, [this](const pb::DeleteRangeResponse& response) {
      const int64_t revision = response.header().revision(), deleted = response.deleted();
      ExpectRange(revision, "k", "l", "", 0);
      if (deleted > 0) ExpectRange(revision - 1, "k", "l", EtcdHistory::Text(response.prev_kvs()), deleted);
    });
  }

  void DeleteSharedKeysAndPut() {
    const std::string value = absl::StrCat(++last_id_);
    pb::TxnRequest txn;
    pb::DeleteRangeRequest& range = *txn.add_success()->mutable_request_delete_range();
    range.set_key("k");
    range.set_range_end("kz");
    pb::PutRequest& put = *txn.add_success()->mutable_request_put();
    put.set_key("kz");
    put.set_value(value);
    const auto check = [this, value](const pb::TxnResponse& response) {
      ExpectWrittenAt(value, response.header().revision());
      ExpectRange(response.header().revision(), "k", "kz", "", 0);
    };
    Call(&EtcdService::Txn, txn, check, value);
  }

  // Continues the last list at its revision, as Kubernetes does, or begins another.
  void List() {
    pb::RangeRequest range = std::exchange(rest_of_list_, {});
    if (range.key().empty()) {
      range.set_key(SharedKey());
      if (random_.PerMille(700)) range.set_range_end("m");
      if (random_.PerMille(500)) range.set_limit(9);
    }
    const auto check = [this, range](const pb::RangeResponse& response) {
      const int64_t revision = range.revision() != 0 ? range.revision() : response.header().revision();
      ExpectRange(revision, range.key(), range.range_end(), EtcdHistory::Text(response.kvs()), response.count(),
                  range.limit());
      if (!response.more()) return;
      rest_of_list_ = range;
      rest_of_list_.set_key(response.kvs().rbegin()->key() + '\0');
      rest_of_list_.set_revision(revision);
    };
    service_->Range(etcd::kDefaultKeyspace, range, kCallTimeout, nullptr, Begin<pb::RangeResponse>(check));
  }

  // Only up to what some watcher has seen, so that the history has no gap.
  void Compact() {
    pb::CompactionRequest request;
    request.set_revision(seen_.compaction = seen_.history.revision());
    Call(&EtcdService::Compact, request, [](const pb::CompactionResponse&) {});
  }

  void Grant() {
    pb::LeaseGrantRequest request;
    request.set_id(++last_id_);
    request.set_ttl(kLeaseSeconds);
    Call(&EtcdService::LeaseGrant, request, [this](const pb::LeaseGrantResponse& response) {
      lease_ = response.id();
      seen_.lease_promises[lease_] = began_ + absl::Seconds(response.ttl());
    });
  }

  void Renew() {
    pb::LeaseKeepAliveRequest request;
    request.set_id(lease_);
    Call(&EtcdService::LeaseKeepAlive, request, [this](const pb::LeaseKeepAliveResponse& response) {
      if (response.ttl() == 0) return OnLeaseEnded();
      seen_.lease_promises[lease_] = began_ + absl::Seconds(response.ttl());
    });
  }

  void Revoke() {
    pb::LeaseRevokeRequest request;
    request.set_id(std::exchange(lease_, 0));
    seen_.lease_promises.erase(request.id());
    const std::string prefix = absl::StrCat("l", request.id(), "/");
    Call(&EtcdService::LeaseRevoke, request, [this, prefix](const pb::LeaseRevokeResponse& response) {
      ExpectRange(response.header().revision(), prefix, prefix + "z", "", 0);
    });
  }

  Observations& seen_;
  int64_t last_id_;  // of values and leases
  Random random_;
  int64_t lease_ = 0;
  pb::RangeRequest rest_of_list_;
  // These describe the current call.
  EtcdService* service_ = nullptr;
  bool busy_ = false;
  Instant began_;
  int64_t known_revision_ = 0;
};

class FailoverTrial {
 public:
  explicit FailoverTrial(uint64_t seed) : cluster_(seed) {
    cluster_.shards = 2;
    if (random_.PerMille(500)) cluster_.max_log_bytes = 1 << 20;
    options_.limits = {.commit_bytes = 1200, .page_rows = 3 + random_.Below(9), .purge_events = 2 + random_.Below(6)};
    options_.purge_delay = absl::Milliseconds(random_.PerMille(500) ? 0 : 300);
    for (int number = 0; const char* node : kNodes) {
      watchers_[node] = std::make_shared<ResumingWatcher>(seen_);
      for (int i = 0; i < 3; ++i) clients_[node].emplace_back(seen_, ++number, Random(random_.Next()));
    }
  }
  // Calls in flight end while their clients exist.
  ~FailoverTrial() {
    for (const char* node : kNodes) Kill(node);
  }

  absl::Status Run() {
    for (const auto phase : {&FailoverTrial::Boot, &FailoverTrial::Disturb, &FailoverTrial::RunCalm,
                             &FailoverTrial::Drain, &FailoverTrial::CheckHistory, &FailoverTrial::IsolateIdleLeader}) {
      if (seen_.findings.status().ok()) (this->*phase)();
    }
    return seen_.findings.status();
  }

 private:
  // The chance in a thousand that an idle client sends a request in a tick.
  static constexpr uint64_t kLightLoad = 6, kHeavyLoad = 300;

  void Boot() {
    for (const char* node : kNodes) Start(node);
    Await("the cluster does not start", 0, [this] {
      cluster_.simulator().RunFor(absl::Milliseconds(200));
      return cluster_.ready("n1") && cluster_.NodesMayFail("n1") == 1;
    });
    cluster_.SetRoundTrip(absl::Milliseconds(2 + random_.Below(20)));
  }

  void Disturb() {
    Await("nothing is written", kHeavyLoad, [this] { return seen_.acknowledged > 20; });
    for (int round = 0; round < 6; ++round) {
      if (random_.PerMille(400)) cluster_.RequestShards(cluster_.shard_map().size() + 1);
      const int64_t revision = seen_.acknowledged;
      Await("writes do not resume", kHeavyLoad, [&] { return seen_.acknowledged > revision + 3; });
      if (round % 3 == 1) Await("no deletion is staged", kHeavyLoad, [this] { return head_.staged().deleted() > 0; });
      if (round % 3 == 2) Await("no purge begins", kHeavyLoad, [this] { return etcd::NeedsPurge(head_, 0); });
      if (seen_.findings.status().ok()) random_.PerMille(150) ? SplitAllShards() : DeposeLeader();
    }
    Await("a split does not finish", kLightLoad, [this] { return cluster_.CheckSplits().empty(); });
    disturbed_ = false;
  }

  void SplitAllShards() {
    const int shards = std::min(2 * cluster_.shard_map().size(), 8);
    seen_.findings.Note(absl::StrCat("split to ", shards, " at ", head_.revision()));
    cluster_.RequestShards(shards);
    Await("a shard is not sealed", 5 * kLightLoad, [&] { return cluster_.shard_map().size() >= shards; });
  }

  void DeposeLeader() {
    const std::string victim = leader_;
    const Duration length = absl::Milliseconds(200 + random_.Below(3000));
    const char* const faults[] = {"kill",           "isolate",    "freeze", "kill all with",
                                  "hand over from", "disconnect", "deafen"};
    const uint64_t fault = random_.Below(std::size(faults));
    seen_.findings.Note(absl::StrCat(faults[fault], " ", victim, " at ", head_.revision()));
    if (fault == 0) Kill(victim);
    if (fault == 1) cluster_.Isolate(victim);
    if (fault == 2) cluster_.Freeze(victim, length);
    if (fault == 3) std::ranges::for_each(kNodes, [this](const char* node) { Kill(node); });
    if (fault == 4) cluster_.node(victim)->HandOver(length).Then([](const absl::Status&) {});
    if (fault == 5) cluster_.network().BreakConnections(victim + ":7101", "");
    // Its commit in flight lands, but it cannot learn that.
    if (fault == 6) {
      for (const char* node : kNodes) cluster_.network().Cut(absl::StrCat(node, ":7101"), victim + ":7101");
    }
    const Instant end = seen_.findings.Now() + length;
    while (seen_.findings.Now() < end) Tick(kLightLoad);
    if (fault == 4) Kill(victim);
    cluster_.Heal();
    for (const char* node : kNodes) Start(node);
  }

  void RunCalm() {
    Await("the leader does not settle", 1, [this] { return seen_.findings.CalmSince(seen_.findings.Now()); });
    Await("the clients complete too little", kHeavyLoad, [this] { return seen_.calm_replies >= 60; });
  }

  // These must finish without further requests.
  void Drain() {
    Await("a call does not end", 0, [this] {
      return std::ranges::none_of(
          kNodes, [this](auto node) { return std::ranges::any_of(clients_[node], &RandomClient::busy); });
    });
    Await("a lease does not expire", 0, [this] { return head_.leases() == 0 && !head_.has_staged(); });
    Await("the purge does not finish", 0, [this] { return !etcd::NeedsPurge(head_, head_.compacted()); });
    Await("a watcher does not catch up", 0, [this] {
      const int64_t last = std::max(head_.revision(), seen_.acknowledged);
      return std::ranges::all_of(kNodes, [&](auto node) { return watchers_[node]->next() > last; });
    });
    Await("idle nodes hold memory for replies", 0, [] { return etcd::ReplyPool::ReservedInSimulation() == 0; });
  }

  void CheckHistory() {
    for (const auto& check : seen_.checks) check();
    for (const auto& [lease, end] : seen_.history.lease_ends()) {
      const auto promise = seen_.lease_promises.find(lease);
      if (promise != seen_.lease_promises.end() && end < promise->second)
        seen_.findings.Fail("lease", lease, " lost its keys early");
    }
    if (!seen_.history.Range(head_.revision(), "l", "m").empty()) seen_.findings.Fail("lease", "keys are left");
    if (seen_.history.Range(head_.revision(), "k", "l").size() != head_.keys())
      seen_.findings.Fail("head", "a wrong count of keys");
  }

  // Under load, a commit in flight would hold these requests back.
  void IsolateIdleLeader() {
    cluster_.Isolate(leader_);
    const auto answers = std::make_shared<int>(0);
    const auto expect_error = [this, answers](const auto& response) {
      if (response.ok()) seen_.findings.Fail("stale", response->GetTypeName(), " without a quorum");
      ++*answers;
    };
    EtcdService& service = cluster_.node(leader_)->etcd();
    service.Txn(etcd::kDefaultKeyspace, {}, absl::Seconds(1), expect_error);
    service.Status(etcd::kDefaultKeyspace, {}, absl::Seconds(1), expect_error);
    Await("a call outlasts its timeout", 0, [&] { return *answers == 2; });
  }

  void Tick(uint64_t load) {
    if (disturbed_) seen_.findings.Disturb();
    for (const char* node : kNodes) {
      if (!cluster_.ready(node)) continue;
      EtcdService& service = cluster_.node(node)->etcd();
      watchers_[node]->Poll(service, watchers_[node]);
      for (RandomClient& client : clients_[node]) {
        // A purge without a delay may make a running request fail.
        if (!client.busy() && random_.PerMille(load)) client.Send(service, /*may_compact=*/disturbed_);
      }
    }
    cluster_.simulator().RunFor(absl::Milliseconds(3));
    for (const char* node : kNodes) {
      if (!cluster_.ready(node)) continue;
      for (etcd::OwnedKeyspace& owned : cluster_.node(node)->etcd().host().Owned()) {
        if (owned.head.revision() < head_.revision()) continue;
        // Balancing moves leaders too.
        if (std::exchange(leader_, node) != node) seen_.findings.Disturb();
        head_ = std::move(owned.head);
      }
    }
  }

  void Await(const char* otherwise, uint64_t load, const std::function<bool()>& condition) {
    const Instant deadline = seen_.findings.Now() + absl::Seconds(40);
    while (seen_.findings.status().ok() && !condition()) {
      if (seen_.findings.Now() > deadline) return seen_.findings.Fail("progress", otherwise);
      Tick(load);
    }
  }

  void Start(const std::string& node) {
    if (cluster_.up(node)) return;
    cluster_.Start(node);
    cluster_.node(node)->etcd().host().set_options(options_);
  }

  void Kill(const std::string& node) {
    watchers_[node]->Disconnect();
    for (RandomClient& client : clients_[node]) client.Disconnect();
    cluster_.Kill(node);
  }

  SimCluster cluster_;
  Random random_ = cluster_.simulator().StreamFor("etcd");
  Observations seen_{cluster_.simulator()};
  etcd::OwnerOptions options_;
  std::map<std::string, std::shared_ptr<ResumingWatcher>> watchers_;
  std::map<std::string, std::deque<RandomClient>> clients_;
  bool disturbed_ = true;
  std::string leader_;
  etcd::EtcdHead head_;  // the leader's
};

TEST(EtcdFailoverTest, RepliesAgreeWithTheWatchedHistoryAndAllWorkFinishes) {
#ifdef TROUPE_MUTANTS
  constexpr uint64_t kSeeds = 100;  // a run ends at the first seed that finds its bug
#else
  constexpr uint64_t kSeeds = 3;
#endif
  for (const uint64_t seed : SeedsToRun(kSeeds)) {
    const absl::Status status = FailoverTrial(seed).Run();
    ASSERT_TRUE(status.ok()) << ReplayCommand(seed) << status.message();
  }
}

TEST(EtcdFailoverTest, RequestsDoNotWaitForAPausedLeader) {
  constexpr Duration kLong = absl::Seconds(30);
  absl::StatusOr<pb::LeaseGrantResponse> granted;
  absl::StatusOr<pb::LeaseKeepAliveResponse> renewed;
  absl::StatusOr<pb::PutResponse> written;
  SimCluster cluster(1);
  cluster.shards = 2;
  for (const char* node : kNodes) cluster.Start(node);
  cluster.simulator().RunFor(kLong);
  pb::LeaseGrantRequest grant;
  grant.set_ttl(kLeaseSeconds);
  cluster.node("n1")->etcd().LeaseGrant(etcd::kDefaultKeyspace, grant, kLong, [&](auto reply) { granted = reply; });
  cluster.simulator().RunFor(absl::Seconds(1));
  ASSERT_TRUE(granted.ok()) << granted.status();

  EtcdService* follower = nullptr;
  for (const char* node : kNodes) {
    if (EtcdService& service = cluster.node(node)->etcd(); service.host().Owned().empty()) {
      follower = &service;
    } else {
      cluster.Freeze(node, kLong);
    }
  }
  pb::LeaseKeepAliveRequest renewal;
  renewal.set_id(granted->id());
  follower->LeaseKeepAlive(etcd::kDefaultKeyspace, renewal, kLong, [&](auto reply) { renewed = reply; });
  pb::PutRequest put;
  put.set_key("a");
  follower->Put(etcd::kDefaultKeyspace, put, kLong, [&](auto reply) { written = reply; });
  cluster.simulator().RunFor(absl::Seconds(4));
  ASSERT_TRUE(renewed.ok()) << renewed.status();
  EXPECT_EQ(renewed->ttl(), kLeaseSeconds);
  EXPECT_EQ(written.status(), etcd::kTimedOut());
}

}  // namespace
}  // namespace troupe::sim
