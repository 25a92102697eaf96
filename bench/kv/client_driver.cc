#include "bench/kv/client_driver.h"

#include <iostream>
#include <sstream>

#include "bench/kv/client_load.h"

namespace troupe::bench {

absl::Status RunClientDriver(const std::vector<std::string>& endpoints, const std::atomic<bool>& stop) {
  if (endpoints.empty() || endpoints.front().starts_with('-')) {
    return absl::InvalidArgumentError("client takes the HOST:PORT of each node; ./run bench messaging runs it");
  }
  ClientLoad load(endpoints, stop);
  if (absl::Status filled = load.Fill(kPlainKeys); !filled.ok()) return filled;
  std::cout << "ready\n" << std::flush;
  for (std::string line; !stop && std::getline(std::cin, line);) {
    std::string call;
    int callers = 0;
    double seconds = 0;
    std::istringstream(line) >> call >> callers >> seconds;
    if ((call != "set" && call != "get") || callers < 1 || callers > 4096 || seconds <= 0 || seconds > 3600) {
      return absl::InvalidArgumentError("expected set or get, up to 4096 callers, and up to 3600 seconds");
    }
    const LoadResult result =
        load.Run(call == "set" ? CallKind::kSet : CallKind::kGet, callers, absl::Seconds(seconds));
    if (result.failed > 0) return absl::UnavailableError("a call failed: " + result.first_failure);
    std::cout << result.latency.count() << " " << result.seconds << " " << result.latency.Percentile(50) << " "
              << result.latency.Percentile(99) << "\n"
              << std::flush;
  }
  return absl::OkStatus();
}

}  // namespace troupe::bench
