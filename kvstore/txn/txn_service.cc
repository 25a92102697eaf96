#include "kvstore/txn/txn_service.h"

#include <algorithm>
#include <string>
#include <utility>

#include "cluster/cluster.h"
#include "cluster/tracing/tracer.h"
#include "kvstore/replica/commands/transaction.h"
#include "kvstore/store/task_runner.h"
#include "kvstore/txn/atomic_reader.h"
#include "kvstore/txn/coordinator.h"
#include "kvstore/txn/resolver.h"
#include "kvstore/txn/snapshot_taker.h"

namespace troupe {

struct TxnService::Parts {
  static constexpr size_t kMaxCalls = 4096;

  Parts(Cluster& cluster, Router& router, ClusterClock& clock, Random random)
      : router(router),
        runner(cluster.system(), kMaxCalls),
        snapshot_runner(cluster.system(), txn::SnapshotTaker::kMaxWaiters),
        ages(clock, cluster.self().name),
        attempts(random.Split("process").Next()),
        coordinators(cluster),
        resolver(std::make_shared<txn::Resolver>(cluster, router, coordinators, attempts)),
        locker(cluster.system(), router, *resolver, attempts, random.Split("attempts")),
        coordinator(router, locker, *resolver, ages),
        reader(router, locker, ages),
        snapshots(cluster, router, random.Split("snapshots")) {}

  // The call ends a little earlier than its future, so that the caller learns whether anything was done.
  txn::TxnCall CallWithin(Duration timeout) const {
    const Duration margin = std::min(absl::Milliseconds(40), timeout / 8);
    return {router.executor().Now() + (timeout - margin), std::string(TraceScope::Current())};
  }

  Router& router;
  const TaskRunner runner;
  const TaskRunner snapshot_runner;
  txn::AgeSource ages;
  txn::AttemptTable attempts;
  const txn::CoordinatorLink coordinators;
  const std::shared_ptr<txn::Resolver> resolver;
  txn::Locker locker;
  txn::Coordinator coordinator;
  const txn::AtomicReader reader;
  txn::SnapshotTaker snapshots;
};

TxnService::TxnService(Cluster& cluster, Router& router, ClusterClock& clock, Random random)
    : parts_(std::make_unique<Parts>(cluster, router, clock, random)) {}

TxnService::~TxnService() = default;

void TxnService::Start() { parts_->coordinators.Start(parts_->attempts); }

std::shared_ptr<ShardListener> TxnService::listener() const { return parts_->resolver; }

TxnCounters TxnService::counters() const {
  return {parts_->coordinator.committed(), parts_->locker.retries(), parts_->resolver->resolved(),
          parts_->snapshots.taken()};
}

Future<std::vector<WriteOutcome>> TxnService::Commit(WriteKeys request, const ShardMap& map, Duration timeout) {
  Parts& p = *parts_;
  const Instant deadline = p.router.executor().Now() + timeout;
  if (replica::IsReadOnly(request))
    return p.runner.Start(p.reader.Evaluate(std::move(request), p.CallWithin(timeout)), deadline);
  return p.runner.Start(p.coordinator.Run(std::move(request), map, p.CallWithin(timeout)), deadline);
}

Future<std::vector<KeyReading>> TxnService::ReadAtomically(std::vector<ReadKey> reads, Duration timeout) {
  Parts& p = *parts_;
  return p.runner.Start(p.reader.Read(std::move(reads), p.CallWithin(timeout)), p.router.executor().Now() + timeout);
}

Future<ClusterSnapshot> TxnService::OpenSnapshot(Duration timeout) {
  Parts& p = *parts_;
  return p.snapshot_runner.Start(p.snapshots.Take(p.CallWithin(timeout).deadline), p.router.executor().Now() + timeout);
}

Future<SharedSnapshot> TxnService::ShareSnapshot(Duration timeout) {
  Parts& p = *parts_;
  const Instant deadline = p.router.executor().Now() + timeout;
  auto [snapshot, reply] = MakeFuture<SharedSnapshot>(p.router.executor(), deadline);
  // The task may go on to serve later calls, so this one does not wait for its end.
  (void)p.snapshot_runner.Start(p.snapshots.Share(p.CallWithin(timeout).deadline, std::move(reply)), deadline);
  return std::move(snapshot);
}

}  // namespace troupe
