// The flags of `troupe-bench load`.
#ifndef TROUPE_BENCH_LOAD_LOAD_CONFIG_H_
#define TROUPE_BENCH_LOAD_LOAD_CONFIG_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "bench/harness/bench_flags.h"
#include "bench/load/load_plan.h"

namespace troupe::bench {

struct LoadTestConfig : CommonBenchFlags {
  std::string profile = "small";  // "custom" with --actors
  uint32_t actors = 1000;
  LoadMode mode = LoadMode::kMixed;
  bool durable = true;
  LoadPlan plan;
  int nodes = 3;       // to start, if there is no endpoint
  std::string memory;  // the --memory of those nodes, or empty
  std::string html;    // the report's path, or empty
};

const std::string& NameOfMode(LoadMode mode);

// `args` follow the word "load". Every error is kInvalidArgument, and one line that names the flag.
absl::StatusOr<LoadTestConfig> ParseLoadConfig(const std::vector<std::string>& args);

std::string_view LoadHelp();

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_LOAD_LOAD_CONFIG_H_
