// Pins the workers, and gives one actor a CPU on which it busy-waits: pinned_workers CPU
#include <sched.h>

#include <iostream>

#include "troupe/actor.h"
#include "troupe/topology.h"

struct WhichCpu {
  using Result = int;
};

class Quoter : public troupe::Actor<Quoter> {
 public:
  int Handle(WhichCpu, Context&) { return sched_getcpu(); }
};

absl::Status Run(const std::string& quote_cpus) {
  const absl::StatusOr<troupe::CpuTopology> topology = troupe::ReadCpuTopology();
  if (!topology.ok()) return topology.status();
  const auto executor = troupe::ThreadExecutor::Create({
      .dispatchers = {{.name = "quotes", .cpus = quote_cpus, .busy_wait = true}},
      .pin_workers = true,
      .topology = *topology,
  });
  if (!executor.ok()) return executor.status();
  troupe::ActorSystem system(**executor);
  const auto quoter = system.Spawn<Quoter>({.dispatch = troupe::Dispatch::Named("quotes")});

  const absl::StatusOr<int> cpu = quoter.Ask(WhichCpu{}).Wait();
  if (!cpu.ok()) return cpu.status();
  std::cout << "the quoter runs on CPU " << *cpu << "\n";
  return system.Shutdown(absl::Seconds(10));
}

int main(int argc, char** argv) {
  const absl::Status status = argc == 2 ? Run(argv[1]) : absl::InvalidArgumentError("usage: pinned_workers CPU");
  if (!status.ok()) std::cerr << "error: " << status.message() << "\n";
  return status.ok() ? 0 : 1;
}
