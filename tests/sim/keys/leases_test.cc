// Leases and locks on nodes that crash, freeze, are cut off, join and leave. No lease ends early, no key outlives its
// lease, locks are granted in order, and the writes of a former holder are rejected.
#include <algorithm>
#include <deque>
#include <functional>
#include <iostream>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/leases/lease_service.h"
#include "kvstore/locks/lock_service.h"
#include "tests/sim/harness/any_node_caller.h"
#include "tests/sim/harness/plan.h"
#include "tests/sim/harness/sim_cluster.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

using absl::Milliseconds;
using absl::Seconds;

constexpr int kNodes = 4;
constexpr Duration kLength = Seconds(30);
// A participant row without keys may stay for a minute.
constexpr Duration kKeysGoneWithin = Seconds(40), kRowsGoneWithin = Seconds(120);

struct LeaseCoverage {
  int renewals = 0;
  int last_moment_probes = 0;
  int expiries = 0;
  int attached_during_revoke = 0;
  int refused_during_revoke = 0;
  int grants = 0;
  int grants_after_waiting = 0;
  int leases_of_locks = 0;
  int fenced_writes = 0;
  int moves = 0;
  int splits = 0;
};

// What one client knows of its lease.
struct LeaseSession {
  uint64_t lease = 0;
  Duration ttl;
  Instant safe_until;                     // the TTL after the last acknowledged renewal was sent
  Instant seen_ended = Instant::Never();  // when a call first said so
  Instant gave_up = Instant::Never();     // when Release or Revoke was first sent
  bool renews = true;
  bool revoked = false;  // Revoke has answered
  std::vector<std::string> keys;
  kv::v1::LockEntry entry;
  bool waited = false;
  bool is_for_lock = false;  // Acquire has granted the lease
};

// Clients that hold leases. Each begins a new session when its last one is over.
class LeaseClients {
 public:
  LeaseClients(AnyNodeCaller& caller, LeaseCoverage& coverage) : caller_(caller), coverage_(coverage) {}

  // Attaches keys for a while, and then revokes its lease or abandons it.
  void Register() {
    Open([this](LeaseSession& session) {
      const Duration life = caller_.Within(Seconds(5));
      for (int i = 0; i < 6; ++i) caller_.After(caller_.Within(life), [this, &session] { Attach(session); });
      caller_.After(life, [this, &session] {
        session.renews = false;
        if (caller_.Below(2) == 0) RevokeWhileAttaching(session);
        Register();
      });
    });
  }

  // Takes the lock and writes under it, sometimes after a pause that outlasts its lease.
  void Contend() {
    if (caller_.Below(2) == 0) return AcquireWithNewLease();
    Open([this](LeaseSession& session) { Acquire(session); });
  }

  void Stop() {
    stopped_ = true;
    for (LeaseSession& session : sessions_) session.renews = false;
  }

  void CheckThatNoneEndedEarly() const {
    for (const LeaseSession& session : sessions_) {
      if (session.seen_ended >= session.gave_up) continue;
      ++coverage_.expiries;
      EXPECT_GE(session.seen_ended, session.safe_until) << "lease " << session.lease << " ended early";
    }
  }

 private:
  void Open(const std::function<void(LeaseSession&)>& use) {
    if (stopped_) return;
    kv::v1::GrantLeaseRequest request;
    request.set_ttl_ms(1000 + caller_.Below(3000));
    caller_.Call(&TroupeNode::leases, &LeaseService::Grant, request,
                 [this, use, sent = caller_.Now()](const auto& granted) {
                   if (!granted.ok() || stopped_) return Open(use);
                   use(Begin(granted->lease(), Milliseconds(granted->ttl_ms()), sent));
                 });
  }

  LeaseSession& Begin(uint64_t lease, Duration ttl, Instant sent) {
    LeaseSession& session = sessions_.emplace_back();
    session.lease = lease;
    session.ttl = ttl;
    OnRenewed(session, sent);
    KeepAlive(session);
    return session;
  }

  void AcquireWithNewLease() {
    if (stopped_) return;
    kv::v1::AcquireLockRequest request;
    request.set_name("job");
    request.set_lease_ttl_ms(1000 + caller_.Below(3000));
    caller_.Call(&TroupeNode::locks, &LockService::Acquire, request,
                 [this, ttl = Milliseconds(request.lease_ttl_ms()), sent = caller_.Now(),
                  highest = highest_token_](const auto& response) {
                   if (!response.ok() || stopped_) return Contend();
                   ++coverage_.leases_of_locks;
                   LeaseSession& session = Begin(response->entry().lease(), ttl, sent);
                   session.entry = response->entry();
                   session.is_for_lock = true;
                   if (caller_.Below(2) == 0) Attach(session);
                   response->acquired() ? Hold(session, highest) : Acquire(session);
                 });
  }

  void Note(LeaseSession& session, const absl::Status& status) {
    if (absl::IsNotFound(status)) session.seen_ended = std::min(session.seen_ended, caller_.Now());
  }

  // Some renewals are late, and race with the expiry.
  void KeepAlive(LeaseSession& session) {
    const Duration pause = caller_.Below(8) == 0 ? session.ttl + caller_.Within(Milliseconds(200)) : session.ttl / 3;
    caller_.After(pause, [this, &session] {
      if (!session.renews) return;
      kv::v1::KeepLeaseAliveRequest request;
      request.set_lease(session.lease);
      caller_.Call(&TroupeNode::leases, &LeaseService::KeepAlive, request,
                   [this, &session, sent = caller_.Now()](const auto& renewed) {
                     Note(session, renewed.status());
                     if (renewed.ok()) OnRenewed(session, sent);
                   });
      KeepAlive(session);
    });
  }

  void OnRenewed(LeaseSession& session, Instant sent) {
    ++coverage_.renewals;
    session.safe_until = std::max(session.safe_until, sent + session.ttl);
    caller_.After(session.safe_until - caller_.Now() - Milliseconds(30), [this, &session, until = session.safe_until] {
      if (session.safe_until == until) Probe(session);
    });
  }

  void Probe(LeaseSession& session) {
    kv::v1::DescribeLeaseRequest describe;
    describe.set_lease(session.lease);
    caller_.Call(&TroupeNode::leases, &LeaseService::Describe, describe, [this, &session](const auto& described) {
      coverage_.last_moment_probes += described.ok();
      Note(session, described.status());
    });
    for (const std::string& key : session.keys) {
      Get(key, [this, &session](const absl::Status& status) { Note(session, status); });
    }
  }

  void Get(const std::string& key, const std::function<void(const absl::Status&)>& check) {
    kv::v1::GetRequest request;
    request.set_key(key);
    caller_.Call(&TroupeNode::kv, &KvService::Get, request, [check](const auto& got) { check(got.status()); });
  }

  void Attach(LeaseSession& session) {
    kv::v1::SetRequest request;
    request.set_key(absl::StrCat("leased/", ++keys_));
    request.set_lease(session.lease);
    caller_.Call(&TroupeNode::kv, &KvService::Set, request,
                 [this, &session, key = request.key(), too_late = session.revoked](const auto& set) {
                   Note(session, set.status());
                   EXPECT_FALSE(set.ok() && too_late) << key << " was attached after Revoke";
                   if (set.ok()) session.keys.push_back(key);
                   if (session.gave_up == Instant::Never()) return;
                   coverage_.attached_during_revoke += set.ok();
                   coverage_.refused_during_revoke += absl::IsNotFound(set.status());
                 });
  }

  void RevokeWhileAttaching(LeaseSession& session) {
    for (int i = 0; i < 12; ++i) caller_.After(caller_.Within(Milliseconds(60)), [this, &session] { Attach(session); });
    caller_.After(Milliseconds(20), [this, &session] {
      session.gave_up = caller_.Now();
      kv::v1::RevokeLeaseRequest request;
      request.set_lease(session.lease);
      caller_.Call(&TroupeNode::leases, &LeaseService::Revoke, request, [this, &session](const auto& revoked) {
        if (!revoked.ok()) return;
        session.revoked = true;
        Attach(session);
        for (const std::string& key : session.keys) {
          Get(key, [key](const absl::Status& status) { EXPECT_FALSE(status.ok()) << key << " outlived Revoke"; });
        }
      });
    });
  }

  void Acquire(LeaseSession& session) {
    if (stopped_) return;
    kv::v1::AcquireLockRequest request;
    request.set_name("job");
    request.set_lease(session.lease);
    if (session.is_for_lock) request.set_token(session.entry.token());
    request.set_wait_ms(static_cast<uint32_t>(caller_.Below(3) * 1000));
    caller_.Call(&TroupeNode::locks, &LockService::Acquire, request,
                 [this, &session, highest = highest_token_](const auto& response) {
                   Note(session, response.status());
                   if (absl::IsNotFound(response.status())) return Release(session);
                   if (response.ok()) session.entry = response->entry();
                   if (response.ok() && response->acquired()) return Hold(session, highest);
                   session.waited |= response.ok();
                   caller_.After(Milliseconds(20), [this, &session] { Acquire(session); });
                 });
  }

  // `highest` had been granted when the session asked.
  void Hold(LeaseSession& session, uint64_t highest) {
    const uint64_t token = session.entry.token();
    ++coverage_.grants;
    coverage_.grants_after_waiting += session.waited;
    EXPECT_GT(token, highest);
    highest_token_ = std::max(highest_token_, token);
    for (LeaseSession& other : sessions_) {
      // Whoever came earlier must have left the queue, by its own call or with its lease.
      if (other.entry.token() != 0 && other.entry.token() < token) Note(other, absl::NotFoundError("overtaken"));
    }
    const bool pauses = caller_.Below(8) == 0;
    if (pauses) session.renews = false;
    const Duration delay = pauses ? session.ttl + Seconds(1) : caller_.Within(Milliseconds(200));
    caller_.After(delay, [this, &session] { WriteGuarded(session); });
  }

  void WriteGuarded(LeaseSession& session) {
    const uint64_t token = session.entry.token();
    kv::v1::TxnRequest txn;
    txn.add_compare()->set_key(session.entry.key());
    txn.mutable_compare(0)->set_version(token);
    txn.add_success()->mutable_get()->set_key("{job}/writer");
    kv::v1::TxnRequest::Put& put = *txn.add_success()->mutable_put();
    put.set_key("{job}/writer");
    put.set_value(absl::StrCat(absl::Dec(token, absl::kZeroPad20)));
    caller_.Call(&TroupeNode::kv, &KvService::Txn, txn,
                 [this, &session, own = put.value(), replaced = highest_token_ > token](const auto& written) {
                   if (written.ok() && written->succeeded()) {
                     EXPECT_FALSE(replaced) << "a former holder has written";
                     EXPECT_LT(written->results(0).value(), own);
                   } else if (written.ok()) {
                     coverage_.fenced_writes += replaced;
                     Note(session, absl::NotFoundError("fenced"));
                   }
                   Release(session);
                 });
  }

  void Release(LeaseSession& session) {
    session.renews = false;
    session.gave_up = caller_.Now() + absl::Nanoseconds(1);  // after what it has just seen
    if (session.is_for_lock) {
      kv::v1::RevokeLeaseRequest revoke;
      revoke.set_lease(session.lease);
      return caller_.Call(&TroupeNode::leases, &LeaseService::Revoke, revoke, [this, &session](const auto& revoked) {
        if (revoked.ok()) Get(session.entry.key(), [](const absl::Status& status) { EXPECT_FALSE(status.ok()); });
        Contend();
      });
    }
    kv::v1::ReleaseLockRequest request;
    request.set_name("job");
    request.set_lease(session.lease);
    caller_.Call(&TroupeNode::locks, &LockService::Release, request, [this](const auto&) { Contend(); });
  }

  AnyNodeCaller& caller_;
  LeaseCoverage& coverage_;
  std::deque<LeaseSession> sessions_;
  int keys_ = 0;
  uint64_t highest_token_ = 0;
  bool stopped_ = false;
};

class LeaseTrial {
 public:
  LeaseTrial(uint64_t seed, LeaseCoverage& coverage) : cluster_(seed), coverage_(coverage) {
    cluster_.shards = 6;
    cluster_.joins_any_node = true;
    cluster_.network().model().loss = seed % 2 * 50;
    cluster_.slow_disks = seed % 3 == 0;
    cluster_.verbs["start"] = [this](const PlanLine& line) {
      if (!cluster_.left(line.node)) cluster_.Start(line.node);
    };
    cluster_.verbs["decommission"] = [this](const PlanLine& line) {
      cluster::v1::DecommissionNodeRequest request;
      request.set_name(line.node);
      caller_.Call(&TroupeNode::placement_service, &PlacementService::DecommissionNode, request,
                   [this](const auto& response) { coverage_.moves += response.ok(); });
    };
  }
  // Nodes answer their open calls when they are destroyed.
  ~LeaseTrial() {
    for (int i = 1; i <= kNodes; ++i) cluster_.Kill(absl::StrCat("n", i));
  }

  void Run() {
    for (const char* node : {"n1", "n2", "n3"}) cluster_.Start(node);
    ASSERT_TRUE(Eventually([this] { return cluster_.NodesMayFail("n1") == 1; }, absl::Minutes(1)));
    for (int i = 0; i < 4; ++i) {
      clients_.Register();
      clients_.Contend();
    }
    cluster_.SplitAtRandom(kLength);
    cluster_.Run(Faults());
    coverage_.splits += cluster_.splits();
    cluster_.Heal();
    clients_.Stop();
    cluster_.simulator().RunFor(Seconds(5));
    ASSERT_EQ(cluster_.FinishSplits(), "");
    EXPECT_TRUE(Eventually([this] { return IsEmpty("leased/") && IsEmpty("{job}/lock/"); }, kKeysGoneWithin));
    EXPECT_TRUE(Eventually([this] { return IsEmpty("", SystemKind::kLease); }, kRowsGoneWithin));
    clients_.CheckThatNoneEndedEarly();
  }

 private:
  Plan Faults() {
    Plan plan = DrawPlan(cluster_.simulator().StreamFor("plan"),
                         {.nodes = kNodes, .requests = 20, .length = kLength, .crashes = 4, .cuts = 2, .freezes = 2});
    for (PlanLine& line : plan) {
      if (line.at == Seconds(0) && line.node == "n4") line.at = caller_.Within(kLength / 3);
    }
    plan.push_back({kLength / 2, absl::StrCat("n", 1 + caller_.Below(3)), "decommission"});
    std::ranges::stable_sort(plan, {}, &PlanLine::at);
    return plan;
  }

  bool Eventually(const std::function<bool()>& condition, Duration limit) {
    const Instant deadline = caller_.Now() + limit;
    while (!condition()) {
      if (caller_.Now() > deadline) return false;
      cluster_.simulator().RunFor(Seconds(1));
    }
    return true;
  }

  bool IsEmpty(const std::string& prefix, SystemKind kind = SystemKind::kNone) {
    const ScanShard scan{.request = {.prefix = prefix, .max_entries = 1, .max_bytes = 1, .kind = kind}};
    for (const ShardId shard : cluster_.shard_map().shards()) {
      TroupeNode* node = caller_.AnyNode();
      if (node == nullptr) return false;
      std::optional<bool> empty;
      node->kv()
          .router()
          .Scan(shard, scan, AnyNodeCaller::kTimeout)
          .Then([&empty](const absl::StatusOr<ScanResult>& page) { empty = page.ok() && page->entries.empty(); });
      cluster_.simulator().RunUntil([&empty] { return empty.has_value(); }, absl::Minutes(1));
      if (!empty.value()) return false;
    }
    return true;
  }

  SimCluster cluster_;
  LeaseCoverage& coverage_;
  AnyNodeCaller caller_{cluster_, kNodes};
  LeaseClients clients_{caller_, coverage_};
};

TEST(LeasesTest, LeasesAndLocksKeepTheirPromisesUnderFaultsAndMoves) {
  const std::vector<uint64_t> seeds = SeedsToRun(6);
  const uint64_t count = seeds.size();
  LeaseCoverage seen;
  for (const uint64_t seed : seeds) {
    SCOPED_TRACE(ReplayCommand(seed));
    LeaseTrial(seed, seen).Run();
    if (HasFailure()) break;
  }
  const std::pair<const char*, int> counts[] = {{"renewals", seen.renewals},
                                                {"last-moment probes", seen.last_moment_probes},
                                                {"expiries", seen.expiries},
                                                {"attached during Revoke", seen.attached_during_revoke},
                                                {"refused during Revoke", seen.refused_during_revoke},
                                                {"grants", seen.grants},
                                                {"grants after waiting", seen.grants_after_waiting},
                                                {"leases granted with a lock", seen.leases_of_locks},
                                                {"fenced writes", seen.fenced_writes},
                                                {"decommissions", seen.moves},
                                                {"splits", seen.splits}};
  for (const auto& [what, times] : counts) {
    std::cout << what << ": " << times << "\n";
    EXPECT_GE(static_cast<uint64_t>(times), count / 3) << what;
  }
}

}  // namespace
}  // namespace troupe::sim
