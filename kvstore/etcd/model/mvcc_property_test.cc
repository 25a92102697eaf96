// Compares random requests with a naive model, under limits so small that everything is paged and staged.
#include <algorithm>
#include <map>
#include <set>
#include <vector>

#include "actor/base/random.h"
#include "kvstore/etcd/model/test_keyspace.h"
#include "kvstore/etcd/model/validation.h"

namespace troupe::etcd {
namespace {

namespace pb = etcdserverpb;
using Items = std::map<std::string, pb::KeyValue>;

std::string Text(const pb::KeyValue& item) {
  return absl::StrCat(item.key(), "=", item.value(), " c", item.create_revision(), " m", item.mod_revision(), " v",
                      item.version(), " l", item.lease(), "; ");
}

std::string Text(const Items& items) {
  std::string text;
  for (const auto& [key, item] : items) text += Text(item);
  return text;
}

Items Select(const Items& items, const std::string& key, const std::string& end) {
  Items selected;
  for (const auto& [name, item] : items) {
    if (end.empty() ? name == key : name >= key && (end == std::string(1, '\0') || name < end)) selected[name] = item;
  }
  return selected;
}

// Keeps every revision whole.
struct NaiveKeyspace {
  int64_t revision() const { return std::ssize(states) - 1; }

  std::vector<Items> states{2};
  std::vector<std::vector<pb::KeyValue>> changes{2};
  std::set<int64_t> leases;
  int64_t compacted = -1;
};

// What one request would do.
struct NaiveWrite {
  struct Operation {
    std::string key, end;
    Items seen;
    int64_t revision;
    bool writes;
  };

  bool Holds(const pb::Compare& compare) const {
    Items compared = Select(before.states.back(), compare.key(), compare.range_end());
    if (compared.empty() && compare.target() == pb::Compare::VALUE) return false;
    if (compared.empty()) compared[""];
    for (const auto& [key, item] : compared) {
      const int64_t by_target[] = {item.version() - compare.version(),
                                   item.create_revision() - compare.create_revision(),
                                   item.mod_revision() - compare.mod_revision(), item.value().compare(compare.value()),
                                   item.lease() - compare.lease()};
      const int64_t order = by_target[compare.target()];
      const bool by_result[] = {order == 0, order > 0, order < 0, order != 0};
      if (!by_result[compare.result()]) return false;
    }
    return true;
  }

  void Txn(const pb::TxnRequest& txn) {
    bool holds = true;
    for (const pb::Compare& compare : txn.compare()) holds &= Holds(compare);
    succeeded.push_back(holds);
    for (const pb::RequestOp& operation : holds ? txn.success() : txn.failure()) {
      if (operation.has_request_txn()) Txn(operation.request_txn());
      if (operation.has_request_put()) Put(operation.request_put());
      if (operation.has_request_range()) Range(operation.request_range());
      if (operation.has_request_delete_range()) Delete(operation.request_delete_range());
    }
  }

  void Range(const pb::RangeRequest& range) {
    if (range.revision() > before.revision()) return status.Update(kFutureRevision());
    if (range.revision() != 0 && range.revision() < before.compacted) return status.Update(kCompacted());
    const Items& state = range.revision() > 0 ? before.states[range.revision()] : items;
    operations.push_back(
        {range.key(), range.range_end(), Select(state, range.key(), range.range_end()), revision(), false});
  }

  void Put(const pb::PutRequest& put) {
    if (put.lease() != 0 && !before.leases.contains(put.lease())) status.Update(kLeaseNotFound());
    if (put.ignore_value() || put.ignore_lease()) {
      if (!before.states.back().contains(put.key())) status.Update(kKeyNotFound());
      lost_key |= !items.contains(put.key());
    }
    operations.push_back({put.key(), "", Select(items, put.key(), ""), before.revision() + 1, true});
    pb::KeyValue& item = items[put.key()];
    item.set_key(put.key());
    item.set_mod_revision(before.revision() + 1);
    if (item.version() == 0) item.set_create_revision(item.mod_revision());
    item.set_version(item.version() + 1);
    if (!put.ignore_value()) item.set_value(put.value());
    if (!put.ignore_lease()) item.set_lease(put.lease());
    changes.push_back(item);
  }

  void Delete(const pb::DeleteRangeRequest& range) {
    const Items deleted = Select(items, range.key(), range.range_end());
    for (const auto& [key, item] : deleted) Remove(key);
    operations.push_back({range.key(), range.range_end(), deleted, revision(), true});
  }

  void Remove(const std::string& key) {
    changes.emplace_back().set_key(key);
    changes.back().set_mod_revision(revision());
    items.erase(key);
  }

  int64_t revision() const { return before.revision() + (changes.empty() ? 0 : 1); }

  const NaiveKeyspace& before;
  Items items = before.states.back();
  std::vector<pb::KeyValue> changes = {};
  std::vector<bool> succeeded = {};
  std::vector<Operation> operations = {};
  absl::Status status = {};
  bool lost_key = false;
};

class MvccTrial {
 public:
  MvccTrial(StateStore& store, const std::string& name, uint64_t seed)
      : random_(Random(seed).Split(name)), real_(store, name) {
    real_.source.limits = {
        .commit_bytes = 1800, .page_rows = 2 + random_.Below(9), .purge_events = 2 + random_.Below(9)};
  }

  void Step() {
    const int64_t choice = Below(100);
    NaiveWrite expected{naive_};
    if (choice < 45) {
      const pb::PutRequest put = RandomPut();
      expected.Put(put);
      Check(expected, [&] { return real_.evaluator().Put(put); });
    } else if (choice < 75) {
      const pb::TxnRequest txn = RandomTxn(2);
      expected.Txn(txn);
      PastTallies tallies;
      if (Validate(txn).ok()) Check(expected, [&] { return real_.evaluator().Txn(txn, tallies); });
    } else if (choice < 81) {
      const auto range = RandomRange<pb::DeleteRangeRequest>();
      expected.Delete(range);
      Check(expected, [&] { return real_.evaluator().DeleteRange(range); });
    } else if (choice < 88) {
      ChangeLease(expected);
    } else if (choice < 92) {
      Compact(RandomRevision());
    } else {
      CheckReads();
    }
    const absl::Status purged = real_.evaluator().Purge(checked_revision_);
    EXPECT_TRUE(purged.ok() || IsDeferred(purged)) << purged;
    if (random_.PerMille(300)) real_.Commit();
  }

  // After a full purge only the live keys have rows, and after erasing none.
  void Finish() {
    CheckReads();
    ASSERT_TRUE(real_.evaluator().Open("c", 7, 1).ok());
    real_.Purge();
    std::string rows(naive_.leases.size(), 'l');
    uint64_t bytes = 0;
    for (const auto& [key, item] : naive_.states.back()) {
      rows += item.lease() == 0 ? "ek" : "aek";
      bytes += ChangeBytes(key.size(), item.value().size());
    }
    std::ranges::sort(rows);
    EXPECT_EQ(real_.StoredRows(), rows);
    EXPECT_EQ(real_.batch.head.bytes(), bytes);
    EXPECT_EQ(real_.batch.head.keys(), naive_.states.back().size());
    EXPECT_EQ(real_.batch.head.leases(), naive_.leases.size());
    while (!real_.evaluator().Erase().value()) real_.Commit();
    real_.Commit();
    EXPECT_EQ(real_.StoredRows(), "");
  }

  int stages() const { return stages_; }
  int txn_stages() const { return txn_stages_; }

 private:
  int64_t Below(int64_t bound) { return static_cast<int64_t>(random_.Below(bound)); }
  int64_t RandomRevision() { return naive_.revision() + 1 - Below(12); }
  int64_t RandomLease() { return random_.PerMille(800) ? -1 : 1; }
  std::string RandomValue() { return std::string(Below(3), 'v'); }

  std::string RandomKey() {
    constexpr char kLetters[] = {'\0', 'a', '}', '\xff'};
    std::string key(1, kLetters[Below(4)]);
    if (random_.PerMille(750)) key += kLetters[Below(4)];
    return key;
  }

  template <typename Request>
  Request RandomRange() {
    Request request;
    request.set_key(RandomKey());
    if (random_.PerMille(700)) request.set_range_end(random_.PerMille(500) ? std::string(1, '\0') : RandomKey());
    return request;
  }

  pb::PutRequest RandomPut() {
    pb::PutRequest put;
    put.set_key(RandomKey());
    put.set_ignore_value(random_.PerMille(80));
    put.set_ignore_lease(random_.PerMille(80));
    if (!put.ignore_value()) put.set_value(RandomValue());
    if (!put.ignore_lease() && random_.PerMille(400)) put.set_lease(RandomLease());
    return put;
  }

  pb::TxnRequest RandomTxn(int depth) {
    pb::TxnRequest txn;
    for (int64_t i = Below(3); i > 0; --i) {
      pb::Compare& compare = *txn.add_compare() = RandomRange<pb::Compare>();
      compare.set_result(static_cast<pb::Compare::CompareResult>(Below(4)));
      compare.set_target(static_cast<pb::Compare::CompareTarget>(Below(5)));
      if (compare.target() == pb::Compare::VERSION) compare.set_version(Below(3));
      if (compare.target() == pb::Compare::CREATE) compare.set_create_revision(RandomRevision());
      if (compare.target() == pb::Compare::MOD) compare.set_mod_revision(RandomRevision());
      if (compare.target() == pb::Compare::VALUE) compare.set_value(RandomValue());
      if (compare.target() == pb::Compare::LEASE) compare.set_lease(RandomLease());
    }
    for (int64_t i = Below(8); i > 0; --i) {
      pb::RequestOp& operation = random_.PerMille(500) ? *txn.add_success() : *txn.add_failure();
      const int64_t kind = Below(depth > 0 ? 6 : 5);
      if (kind < 2) *operation.mutable_request_range() = RandomRange<pb::RangeRequest>();
      if (kind == 1) operation.mutable_request_range()->set_revision(RandomRevision());
      if (kind == 2 || kind == 3) *operation.mutable_request_put() = RandomPut();
      if (kind == 4) *operation.mutable_request_delete_range() = RandomRange<pb::DeleteRangeRequest>();
      if (kind == 5) *operation.mutable_request_txn() = RandomTxn(depth - 1);
    }
    return txn;
  }

  void Check(NaiveWrite& expected, absl::FunctionRef<absl::StatusOr<EtcdOutcome>()> evaluate) {
    absl::StatusOr<EtcdOutcome> outcome = evaluate();
    if (IsDeferred(outcome.status())) {
      real_.Commit();
      outcome = evaluate();
    }
    const bool is_txn = !expected.succeeded.empty();
    // Four changes may exceed a commit, and only one deletion can be staged.
    if (is_txn && expected.changes.size() >= 4 && outcome.status() == kRequestTooLarge()) return;
    for (; real_.batch.head.has_staged(); ++(is_txn ? txn_stages_ : stages_)) {
      real_.Commit();
      if (random_.PerMille(500)) CheckReads();
      const absl::StatusOr<EtcdOutcome> stage = real_.evaluator().ContinueDeletion();
      ASSERT_TRUE(stage.ok()) << stage.status();
      if (!is_txn) outcome = stage;
    }
    if (expected.lost_key) expected.status.Update(kKeyNotFound());
    ASSERT_EQ(outcome.status(), expected.status);
    if (!outcome.ok()) return;
    EXPECT_EQ(outcome->revision(), expected.revision());
    EXPECT_TRUE(std::vector<bool>(outcome->succeeded().begin(), outcome->succeeded().end()) == expected.succeeded);
    ASSERT_GE(outcome->operations_size(), std::ssize(expected.operations));
    for (int i = 0; const NaiveWrite::Operation& operation : expected.operations) {
      const EtcdOutcome::Operation& result = outcome->operations(i++);
      EXPECT_EQ(result.revision(), operation.revision);
      EXPECT_EQ(result.count(), operation.writes ? std::ssize(operation.seen) : 0);
      EtcdRangeQuery& query = unread_.emplace_back(EtcdRangeQuery(), operation.seen).first;
      query.set_key(operation.key);
      query.set_range_end(operation.end);
      *query.mutable_before() = result.before();
    }
    if (expected.changes.empty()) return;
    naive_.states.push_back(expected.items);
    naive_.changes.push_back(expected.changes);
  }

  void ChangeLease(NaiveWrite& expected) {
    const int64_t lease = RandomLease();
    if (random_.PerMille(700)) {
      real_.Commit();
      EXPECT_EQ(real_.evaluator().Renew(lease).value(), naive_.leases.contains(lease) ? 5 : 0);
      EXPECT_EQ(real_.evaluator().Grant(lease, 5).status(),
                naive_.leases.insert(lease).second ? absl::OkStatus() : kLeaseExists());
      return;
    }
    std::vector<std::string> keys;
    for (const auto& [key, item] : naive_.states.back()) {
      if (item.lease() == lease) expected.Remove(keys.emplace_back(key));
    }
    EXPECT_EQ(real_.evaluator().KeysOfLease(lease).value().keys, keys);
    if (naive_.leases.erase(lease) == 0) expected.status = kLeaseNotFound();
    Check(expected, [&] { return real_.evaluator().Revoke(lease); });
  }

  void Compact(int64_t revision) {
    const absl::Status status = real_.evaluator().Compact(revision);
    EXPECT_EQ(status, revision <= naive_.compacted   ? kCompacted()
                      : revision > naive_.revision() ? kFutureRevision()
                                                     : absl::OkStatus());
    if (status.ok()) naive_.compacted = revision;
  }

  void CheckReads() {
    real_.Commit();
    for (const auto& [query, seen] : std::exchange(unread_, {})) CheckRange(query, seen);
    checked_revision_ = naive_.compacted;
    for (const int64_t revision : {naive_.revision(), std::max<int64_t>(naive_.compacted, 1)}) {
      auto query = RandomRange<EtcdRangeQuery>();
      query.set_revision(revision);
      if (random_.PerMille(300)) query.set_min_mod_revision(RandomRevision());
      CheckRange(query, Select(naive_.states[revision], query.key(), query.range_end()));
    }
    CheckEvents(std::max<int64_t>(RandomRevision(), 1));
  }

  void CheckRange(EtcdRangeQuery query, Items expected) {
    query.set_max_items(1 + Below(6));
    query.set_max_bytes(70 + Below(400));
    std::string text;
    int64_t count = 0;
    while (!query.key().empty()) {
      const EtcdRangePage page = ReadRangePage(real_.source, "c", query).value();
      for (const pb::KeyValue& item : page.kvs()) text += Text(item);
      count += page.count();
      query.set_key(page.next_key());
      *query.mutable_before() = page.before();
    }
    EXPECT_EQ(count, std::ssize(expected));
    std::erase_if(expected, [&](const auto& item) { return item.second.mod_revision() < query.min_mod_revision(); });
    EXPECT_EQ(text, Text(expected));
  }

  void CheckEvents(int64_t from) {
    auto query = RandomRange<EtcdEventQuery>();
    query.set_prev_kv(true);
    query.set_max_bytes(Below(600));
    query.mutable_from()->set_revision(from);
    std::string text, expected;
    do {
      const EtcdEventPage page = ReadEventPage(real_.source, "c", query).value();
      ASSERT_EQ(page.compacted(), from < naive_.compacted);
      if (page.compacted()) return;
      for (const pb::Event& event : page.events()) {
        EXPECT_EQ(event.type() == pb::Event::DELETE, event.kv().version() == 0);
        text += Text(event.kv()) + (event.has_prev_kv() ? Text(event.prev_kv()) : "");
      }
      *query.mutable_from() = page.next();
    } while (query.from().revision() <= naive_.revision());
    for (int64_t revision = from; revision <= naive_.revision(); ++revision) {
      for (const pb::KeyValue& item : naive_.changes[revision]) {
        if (Select({{item.key(), item}}, query.key(), query.range_end()).empty()) continue;
        expected += Text(item);
        if (item.create_revision() == revision || revision == naive_.compacted) continue;
        expected += Text(Select(naive_.states[revision - 1], item.key(), ""));
      }
    }
    EXPECT_EQ(text, expected);
  }

  Random random_;
  TestKeyspace real_;
  NaiveKeyspace naive_;
  std::vector<std::pair<EtcdRangeQuery, Items>> unread_;  // outcomes are read after later writes
  int64_t checked_revision_ = 0;                          // no unread outcome needs what lies below
  int stages_ = 0;
  int txn_stages_ = 0;
};

TEST(MvccPropertyTest, TwoKeyspacesInOneStateEachMatchTheNaiveModel) {
  int stages = 0, txn_stages = 0;
  // --gtest_shuffle with --gtest_repeat tries further seeds.
  const uint64_t first = GTEST_FLAG_GET(shuffle) ? 10 * ::testing::UnitTest::GetInstance()->random_seed() : 0;
  for (uint64_t seed = first; seed < first + 5 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    MemoryStateStore store(std::make_shared<MemoryStateDisk>());
    MvccTrial trials[] = {{store, "a", seed}, {store, "a-", seed}};
    for (int step = 0; step < 600 && !HasFailure(); ++step) trials[step % 2].Step();
    for (MvccTrial& trial : trials) {
      trial.Finish();
      stages += trial.stages();
      txn_stages += trial.txn_stages();
    }
  }
  EXPECT_GT(stages, 0);
  EXPECT_GT(txn_stages, 0);
}

}  // namespace
}  // namespace troupe::etcd
