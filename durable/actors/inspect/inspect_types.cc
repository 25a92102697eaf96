// Lists the types, and forgets one.
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cluster/app/call_error.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/hosts/catalog_sync.h"
#include "durable/actors/inspect/inspection.h"
#include "durable/actors/inspect/type_reporter.h"
#include "durable/actors/owner/cluster_counts.h"

namespace troupe::durable {

Task<actor::v1::ListTypesResponse> Inspect(Inspection inspection, actor::v1::ListTypesRequest) {
  const Duration timeout = inspection.HostTimeout();
  const TypeCatalog& catalog = inspection.runtime.hosts().catalog();
  Future<void> reload = catalog.Reload(timeout);
  Future<ClusterCounts> counting = inspection.runtime.runner().Start(
      CountActorsOfCluster(inspection.cluster, inspection.runtime.router(), timeout), inspection.deadline);
  absl::StatusOr<actor::v1::ListTypesResponse> response = co_await TypeReporter::AskAll(inspection.cluster, timeout);
  if (!response.ok()) co_return response.status();
  absl::StatusOr<ClusterCounts> counts = co_await std::move(counting);
  if (!counts.ok()) co_return counts.status();
  // Without a quorum, the cache is the best that there is.
  (co_await std::move(reload)).IgnoreError();

  std::map<std::string, actor::v1::VirtualTypeInfo> types;
  for (const auto& [name, sum] : counts->by_type) types[name].set_durable(true);
  for (const auto& [name, declaration] : catalog.All()) {
    types[name].set_durable(true);
    *types[name].mutable_messages() = declaration.messages();
  }
  for (actor::v1::VirtualTypeInfo& reported : *response->mutable_types()) types[reported.name()].Swap(&reported);
  response->clear_types();
  response->set_counted(true);
  for (auto& [name, type] : types) {
    const pb::TypeCounts& sum = counts->by_type[name];
    type.set_name(name);
    type.set_backlog(sum.backlog());
    type.set_dead_letters(sum.dead_letters());
    type.set_suspended(sum.suspended());
    type.set_blocked(sum.blocked());
    type.set_retrying(sum.retrying());
    type.set_unschedulable_reminders(sum.unschedulable_reminders());
    type.set_incomplete(type.durable() && !counts->complete);
    *response->add_types() = std::move(type);
  }
  co_return *std::move(response);
}

Task<actor::v1::ForgetTypeResponse> Inspect(Inspection inspection, actor::v1::ForgetTypeRequest request) {
  const std::string& type = request.type();
  if (absl::Status valid = inspection.CheckType(type); !valid.ok()) co_return valid;
  if (const std::vector<std::string> nodes = inspection.runtime.hosts().NodesOf(type); !nodes.empty()) {
    co_return absl::FailedPreconditionError(absl::StrCat("the type ", type, " is hosted on ",
                                                         absl::StrJoin(nodes, ", "),
                                                         "; stop its workers, or the nodes that have it built in"));
  }
  const absl::StatusOr<std::string> stored = co_await FindStoredActor(inspection.router, type, inspection.deadline);
  if (!stored.ok()) co_return stored.status();
  if (!stored->empty()) {
    co_return absl::FailedPreconditionError(
        absl::StrCat("the type ", type, " has actors with stored data, such as ", QuotedExcerpt(*stored),
                     "; delete them with `troupe actor delete`, and wait until their outboxes are empty"));
  }
  const absl::StatusOr<bool> forgotten =
      co_await ForgetDeclaration(inspection.cluster, inspection.router, type, inspection.deadline);
  if (!forgotten.ok()) co_return forgotten.status();
  actor::v1::ForgetTypeResponse response;
  response.set_forgotten(*forgotten);
  co_return response;
}

}  // namespace troupe::durable
