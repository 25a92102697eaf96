#include "kvstore/leases/lease_service.h"

#include <atomic>
#include <utility>

#include "cluster/cluster.h"
#include "kvstore/leases/lease_attacher.h"
#include "kvstore/leases/lease_calls.h"
#include "kvstore/leases/lease_cleaner.h"
#include "kvstore/leases/lease_reaper.h"
#include "kvstore/leases/lease_table.h"
#include "kvstore/leases/reaper_agenda.h"
#include "kvstore/store/task_runner.h"

namespace troupe {

struct LeaseService::Parts {
  static constexpr size_t kMaxCalls = 8192;
  static constexpr size_t kMaxShardTasks = 4096;

  Parts(Cluster& cluster, Router& router, Random random)
      : table(cluster, router),
        runner(cluster.system(), kMaxCalls),
        shard_runner(cluster.system(), kMaxShardTasks),
        read_runner(cluster.system(), kMaxShardTasks),
        cleaner(table, shard_runner),
        attacher(table, cleaner, runner),
        granter(table, random),
        calls(table, granter, cleaner, read_runner),
        agenda(std::make_shared<leases::ReaperAgenda>(router.executor())) {}

  template <typename Method, typename Request, typename Response>
  void Call(Method method, const Request& request, Duration timeout, Done<Response> done) {
    const Instant deadline = table.Now() + timeout;
    runner.Answer((calls.*method)(request, deadline), deadline, std::move(done));
  }

  const leases::LeaseTable table;
  const TaskRunner runner;
  const TaskRunner shard_runner;  // for the parts of a call that run in parallel, one for each shard
  const TaskRunner read_runner;   // the same for reads, which must not crowd out a cleanup
  const leases::LeaseCleaner cleaner;
  leases::LeaseAttacher attacher;
  leases::LeaseGranter granter;
  const leases::LeaseCalls calls;
  const std::shared_ptr<leases::ReaperAgenda> agenda;
  std::atomic<uint64_t> expired = 0;
};

LeaseService::LeaseService(Cluster& cluster, Router& router, Random random)
    : parts_(std::make_unique<Parts>(cluster, router, random)) {
  cluster.system().Spawn<leases::LeaseReaper>(
      SpawnOptions{}, leases::ReaperHost{cluster, parts_->table, parts_->cleaner, *parts_->agenda, parts_->expired});
}

LeaseService::~LeaseService() = default;

std::shared_ptr<ShardListener> LeaseService::listener() const { return parts_->agenda; }

LeaseGuards& LeaseService::guards() { return parts_->attacher; }

void LeaseService::Grant(const kv::v1::GrantLeaseRequest& request, Duration timeout,
                         Done<kv::v1::GrantLeaseResponse> done) {
  parts_->Call(&leases::LeaseCalls::Grant, request, timeout, std::move(done));
}

Future<GrantedLease> LeaseService::GrantWithKey(const kv::v1::GrantLeaseRequest& request, const std::string& key_prefix,
                                                std::string value, Duration timeout) {
  return parts_->granter.GrantWithKey(request, key_prefix, std::move(value), timeout);
}

uint64_t LeaseService::IdFor(const kv::v1::GrantLeaseRequest& request, const std::string& key_prefix) {
  return parts_->granter.IdFor(request, key_prefix);
}

void LeaseService::KeepAlive(const kv::v1::KeepLeaseAliveRequest& request, Duration timeout,
                             Done<kv::v1::KeepLeaseAliveResponse> done) {
  parts_->Call(&leases::LeaseCalls::KeepAlive, request, timeout, std::move(done));
}

void LeaseService::Revoke(const kv::v1::RevokeLeaseRequest& request, Duration timeout,
                          Done<kv::v1::RevokeLeaseResponse> done) {
  parts_->Call(&leases::LeaseCalls::Revoke, request, timeout, std::move(done));
}

void LeaseService::Describe(const kv::v1::DescribeLeaseRequest& request, Duration timeout,
                            Done<kv::v1::DescribeLeaseResponse> done) {
  parts_->Call(&leases::LeaseCalls::Describe, request, timeout, std::move(done));
}

void LeaseService::List(const kv::v1::ListLeasesRequest& request, Duration timeout,
                        Done<kv::v1::ListLeasesResponse> done) {
  parts_->Call(&leases::LeaseCalls::List, request, timeout, std::move(done));
}

LeaseCounters LeaseService::counters() const { return {parts_->agenda->leases(), parts_->expired}; }

}  // namespace troupe
