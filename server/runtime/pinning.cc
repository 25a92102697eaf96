#include "server/runtime/pinning.h"

#include <glog/logging.h>

#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "actor/executor/affinity.h"
#include "actor/executor/cpu_list.h"
#include "actor/executor/processors.h"
#include "actor/topology/topology.h"

namespace troupe {
namespace {

absl::Status PinningError(const absl::Status& cause) {
  return {cause.code(), absl::StrCat("--pin-threads: ", cause.message())};
}

}  // namespace

absl::StatusOr<ThreadPlacement> PlaceNodeThreads(ThreadExecutorOptions options, const NodeConfig& config) {
  if (config.pin_threads == "off") return ThreadPlacement();
  absl::StatusOr<CpuTopology> topology = ReadCpuTopology();
  if (!topology.ok()) return PinningError(topology.status());
  options.pin_workers = true;
  if (config.pin_threads != "on") options.cpus = config.pin_threads;
  options.topology = *std::move(topology);
  absl::StatusOr<ThreadPlacement> placement = PlaceThreads(options, AllowedCpus(), AvailableProcessors());
  if (!placement.ok()) return PinningError(placement.status());
  return placement;
}

void LogPinning(const ThreadPlacement& placement) {
  if (placement.workers.empty()) return;
  std::set<int> cpus;
  std::set<int> nodes;
  for (const WorkerPlacement& worker : placement.workers) {
    cpus.insert(worker.cpus.begin(), worker.cpus.end());
    if (worker.numa_node.has_value()) nodes.insert(*worker.numa_node);
  }
  LOG(INFO) << "worker threads are pinned to CPUs " << FormatCpuList({cpus.begin(), cpus.end()})
            << (nodes.empty() ? "" : " on NUMA nodes " + FormatCpuList({nodes.begin(), nodes.end()}));
  LOG_IF(WARNING, cpus.size() < placement.workers.size())
      << "pinned worker threads share CPUs, since there are " << placement.workers.size() << " for " << cpus.size()
      << "; lower --threads, or allow more CPUs";
}

}  // namespace troupe
