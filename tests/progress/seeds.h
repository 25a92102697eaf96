// TROUPE_SEED=n runs one seed; TROUPE_SEEDS=n runs n seeds, from TROUPE_SEED or 1.
#ifndef TROUPE_TESTS_PROGRESS_SEEDS_H_
#define TROUPE_TESTS_PROGRESS_SEEDS_H_

#include <cstdint>
#include <cstdlib>
#include <numeric>
#include <vector>

namespace troupe::sim {

inline std::vector<uint64_t> SeedsToRun(uint64_t default_count) {
  const auto number = [](const char* text, uint64_t otherwise) -> uint64_t {
    return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
  };
  const char* const first = std::getenv("TROUPE_SEED");
  std::vector<uint64_t> seeds(number(std::getenv("TROUPE_SEEDS"), first == nullptr ? default_count : 1));
  std::iota(seeds.begin(), seeds.end(), number(first, 1));
  return seeds;
}

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_SEEDS_H_
