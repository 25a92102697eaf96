// The seeds of a randomized test. TROUPE_SEED=n runs one seed; TROUPE_SEEDS=n runs n seeds, from TROUPE_SEED or 1.
// The gate and ./run long shift such a range by a random TROUPE_SEED_OFFSET, so that each search covers other runs.
#ifndef TROUPE_TOOLS_TEST_SEEDS_H_
#define TROUPE_TOOLS_TEST_SEEDS_H_

#include <cstdint>
#include <cstdlib>
#include <numeric>
#include <string>
#include <vector>

namespace troupe {

// Whether one seed is being replayed. A test may then print more, and cannot expect to cover every case.
inline bool ReplaysOneSeed() { return std::getenv("TROUPE_SEED") != nullptr && std::getenv("TROUPE_SEEDS") == nullptr; }

inline uint64_t SeedOffset() {
  const char* const offset = std::getenv("TROUPE_SEED_OFFSET");
  return offset == nullptr ? 0 : std::strtoull(offset, nullptr, 10);
}

inline uint64_t FirstSeed() {
  const char* const given = std::getenv("TROUPE_SEED");
  const uint64_t first = given == nullptr ? 1 : std::strtoull(given, nullptr, 10);
  return std::getenv("TROUPE_SEEDS") == nullptr ? first : first + SeedOffset();
}

inline std::vector<uint64_t> SeedsToRun(uint64_t default_count) {
  uint64_t count = ReplaysOneSeed() ? 1 : default_count;
  if (const char* const given = std::getenv("TROUPE_SEEDS")) count = std::strtoull(given, nullptr, 10);
  std::vector<uint64_t> seeds(count);
  std::iota(seeds.begin(), seeds.end(), FirstSeed());
  return seeds;
}

// For the message of a failure. It names the configuration, because a seed's run depends on the compiler.
inline std::string ReplayCommand(uint64_t seed, const std::string& file = __builtin_FILE()) {
#if defined(__SANITIZE_ADDRESS__)
  const std::string config = "asan";
#elif defined(__clang__)
  const std::string config = "quick";
#else
  const std::string config = "opt";
#endif
  // Not the running target itself, which may set its own seeds, but the one that is named after the source.
  const char* const running = std::getenv("TEST_TARGET");
  const std::string label = running == nullptr ? "//PACKAGE" : running;
  const std::string source = file.substr(file.rfind('/') + 1);
  const std::string split = std::getenv("TROUPE_START_SPLIT") == nullptr ? "" : " TROUPE_START_SPLIT=1";
  return "again: TROUPE_SEED=" + std::to_string(seed) + split + " bazel run --config=" + config + " " +
         label.substr(0, label.find(':')) + ":" + source.substr(0, source.rfind('.'));
}

}  // namespace troupe

#endif  // TROUPE_TOOLS_TEST_SEEDS_H_
