#include "actor/executor/thread_placement.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "actor/executor/cpu_list.h"

namespace troupe {
namespace {

std::vector<int> CpusWithout(const std::vector<int>& cpus, const std::vector<int>& removed) {
  std::vector<int> rest;
  std::ranges::set_difference(cpus, removed, std::back_inserter(rest));
  return rest;
}

std::string CpusAre(const std::vector<int>& cpus) {
  return absl::StrCat(cpus.size() == 1 ? "CPU " : "CPUs ", FormatCpuList(cpus), cpus.size() == 1 ? " is" : " are");
}

bool AsksForCpus(const ThreadExecutorOptions& options) {
  const auto has_cpus = [](const ThreadExecutorOptions::Dispatcher& dispatcher) { return !dispatcher.cpus.empty(); };
  return options.pin_workers || !options.cpus.empty() || std::ranges::any_of(options.dispatchers, has_cpus);
}

// Hands out the allowed CPUs.
class CpuPlanner {
 public:
  CpuPlanner(const CpuTopology& topology, const std::vector<int>& allowed) : allowed_(allowed), free_(allowed) {
    // A CPU that the topology lacks is a core of its own.
    for (const int cpu : allowed) locations_[cpu] = {.cpu = cpu, .core = -1 - cpu};
    for (const CpuLocation& location : topology) {
      if (locations_.contains(location.cpu)) locations_[location.cpu] = location;
    }
    std::set<int> nodes;
    for (const auto& [cpu, location] : locations_) nodes.insert(location.numa_node);
    several_nodes_ = nodes.size() > 1;
  }

  // The CPUs that no dispatcher has.
  const std::vector<int>& free() const { return free_; }

  // Returns the CPUs of the list, if all of them are free.
  absl::StatusOr<std::vector<int>> Select(const std::string& list) const {
    absl::StatusOr<std::vector<int>> cpus = ParseCpuList(list);
    if (!cpus.ok()) {
      return absl::InvalidArgumentError(absl::StrCat(cpus.status().message(), "; list CPUs as in 0-3,8"));
    }
    if (const std::vector<int> forbidden = CpusWithout(*cpus, allowed_); !forbidden.empty()) {
      return absl::FailedPreconditionError(absl::StrCat(
          CpusAre(forbidden), " not allowed: the machine, the CPU affinity and the cpuset allow only the list ",
          FormatCpuList(allowed_), "; choose among those"));
    }
    if (const std::vector<int> taken = CpusWithout(*cpus, free_); !taken.empty()) {
      return absl::InvalidArgumentError(absl::StrCat(CpusAre(taken), " taken by a dispatcher; list each CPU once"));
    }
    return cpus;
  }

  absl::StatusOr<std::vector<WorkerPlacement>> Reserve(const ThreadExecutorOptions::Dispatcher& dispatcher) {
    if (dispatcher.workers <= 0) return absl::InvalidArgumentError("it needs a worker");
    // The workers of a repeated name never get an actor, which only matters if they take CPUs away from others.
    if (!dispatcher_names_.insert(dispatcher.name).second && !dispatcher.cpus.empty()) {
      return absl::InvalidArgumentError("an earlier one has this name, and would get its actors; rename one");
    }
    if (dispatcher.cpus.empty()) {
      if (dispatcher.busy_wait) return absl::InvalidArgumentError("busy_wait needs CPUs of its own; set cpus");
      return std::vector<WorkerPlacement>();
    }
    const absl::StatusOr<std::vector<int>> cpus = Select(dispatcher.cpus);
    if (!cpus.ok()) return cpus.status();
    if (dispatcher.busy_wait && std::cmp_less(cpus->size(), dispatcher.workers)) {
      return absl::InvalidArgumentError(absl::StrCat("busy_wait needs a CPU for each of its ", dispatcher.workers,
                                                     " workers, but cpus lists ", cpus->size()));
    }
    std::vector<WorkerPlacement> workers = Pin(dispatcher.workers, *cpus);
    free_ = CpusWithout(free_, *cpus);
    return workers;
  }

  // Gives each worker one of `cpus`, which must not be empty.
  std::vector<WorkerPlacement> Pin(int count, const std::vector<int>& cpus) const {
    // A core of which a dispatcher has a CPU counts as used.
    std::map<int, int> uses_of_core;
    for (const int cpu : CpusWithout(allowed_, free_)) ++uses_of_core[locations_.at(cpu).core];
    std::vector<std::tuple<int, int, int>> order;
    order.reserve(cpus.size());
    for (const int cpu : cpus) {
      const CpuLocation& location = locations_.at(cpu);
      order.emplace_back(uses_of_core[location.core]++, location.numa_node, cpu);
    }
    std::ranges::sort(order);
    std::vector<WorkerPlacement> workers(count);
    for (size_t i = 0; i < workers.size(); ++i) {
      const auto [uses, node, cpu] = order[i % order.size()];
      workers[i].cpus.push_back(cpu);
      if (several_nodes_) workers[i].numa_node = node;
    }
    return workers;
  }

 private:
  const std::vector<int> allowed_;
  std::vector<int> free_;
  std::map<int, CpuLocation> locations_;  // by CPU
  bool several_nodes_ = false;
  std::set<std::string> dispatcher_names_;
};

}  // namespace

absl::StatusOr<ThreadPlacement> PlaceThreads(const ThreadExecutorOptions& options, const std::vector<int>& allowed,
                                             int processors) {
  if (allowed.empty() && AsksForCpus(options)) {
    return absl::FailedPreconditionError(
        "CPU affinity is not available on this system, so threads cannot be bound to CPUs; "
        "leave pin_workers and each list of cpus unset");
  }
  CpuPlanner planner(options.topology, allowed);
  ThreadPlacement placement;
  for (const ThreadExecutorOptions::Dispatcher& dispatcher : options.dispatchers) {
    absl::StatusOr<std::vector<WorkerPlacement>> workers = planner.Reserve(dispatcher);
    if (!workers.ok()) {
      return absl::Status(workers.status().code(),
                          absl::StrCat("the dispatcher ", dispatcher.name, ": ", workers.status().message()));
    }
    placement.dispatchers.push_back(*std::move(workers));
  }
  const bool reserved = planner.free().size() < allowed.size();
  if (!reserved && !options.pin_workers && options.cpus.empty()) return placement;
  if (planner.free().empty()) {
    return absl::FailedPreconditionError(absl::StrCat("the dispatchers take all allowed CPUs, ", FormatCpuList(allowed),
                                                      "; leave one for the shared workers"));
  }
  if (reserved) placement.other_cpus = planner.free();

  std::vector<int> cpus = planner.free();
  if (!options.cpus.empty()) {
    absl::StatusOr<std::vector<int>> selected = planner.Select(options.cpus);
    if (!selected.ok()) return selected.status();
    cpus = *std::move(selected);
  }
  const int count = options.workers > 0 ? options.workers : std::min(processors, static_cast<int>(cpus.size()));
  if (options.pin_workers) {
    placement.workers = planner.Pin(count, cpus);
  } else {
    placement.workers.assign(count, {.cpus = cpus});
  }
  return placement;
}

}  // namespace troupe
