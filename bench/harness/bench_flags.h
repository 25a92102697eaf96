// Parses the flags of the benchmarks and of the load tester from a table. Every error is kInvalidArgument.
#ifndef TROUPE_BENCH_HARNESS_BENCH_FLAGS_H_
#define TROUPE_BENCH_HARNESS_BENCH_FLAGS_H_

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "clients/cpp/tls_files.h"

namespace troupe::bench {

struct BenchFlag {
  std::string name;
  std::string must_be;                                // describes the valid values; empty if the flag takes none
  std::function<bool(const std::string& value)> set;  // returns whether the value is valid
};

BenchFlag SwitchFlag(const std::string& name, bool& on);
BenchFlag PathFlag(const std::string& name, std::string& path, const std::string& must_be = "the path of a file");
BenchFlag NumberFlag(const std::string& name, int64_t least, int64_t most, auto& number) {
  return {name, absl::StrCat("a whole number from ", least, " to ", most), [=, &number](const std::string& value) {
            return absl::SimpleAtoi(value, &number) && number >= least && number <= most;
          }};
}

struct CommonBenchFlags {
  bool help = false;
  bool json = false;
  std::string endpoint;     // the HOST:PORT of a running node; if empty, the program starts its own
  Credentials credentials;  // for `endpoint`
};

struct BenchArguments {
  // One of the given flags that sets a credential, or empty.
  std::string CredentialFlag() const;

  std::set<std::string> flags;
  std::vector<std::string> words;  // the arguments that are neither flags nor their values
};

// Sets `flags` and `common`. A value follows its flag after an equals sign, or as the next argument.
absl::StatusOr<BenchArguments> ParseFlags(const std::vector<std::string>& args, std::vector<BenchFlag> flags,
                                          CommonBenchFlags& common);

// Suggests the nearest of the `known` words.
absl::Status Unknown(const std::string& what, const std::string& word, const std::vector<std::string>& known);

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_HARNESS_BENCH_FLAGS_H_
