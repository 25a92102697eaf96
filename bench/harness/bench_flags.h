// What the flag parsers of the benchmarks and of the load tester share. Every error is kInvalidArgument.
#ifndef TROUPE_BENCH_HARNESS_BENCH_FLAGS_H_
#define TROUPE_BENCH_HARNESS_BENCH_FLAGS_H_

#include <cstddef>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace troupe::bench {

std::string Quoted(const std::string& text);
// Suggests the nearest of the `known` words.
absl::Status Unknown(const std::string& what, const std::string& word, const std::vector<std::string>& known);
absl::Status WrongValue(const std::string& flag, const std::string& value, const std::string& right);

// The value of the flag args[i]: what follows its equals sign, or else the next argument, to which `i` then advances.
absl::StatusOr<std::string> TakeValue(const std::vector<std::string>& args, size_t& i);

absl::Status SetNumber(const std::string& flag, const std::string& value, int least, int most, int& number);
absl::Status SetEndpoint(const std::string& value, std::string& endpoint);
absl::Status SetPath(const std::string& flag, const std::string& value, std::string& path);

// The member of `settings` for a flag that names a file for TLS or authentication; null for other flags.
template <typename Settings>
std::string* CredentialFile(const std::string& flag, Settings& settings) {
  if (flag == "--tls-ca") return &settings.tls_ca;
  if (flag == "--tls-cert") return &settings.tls_cert;
  if (flag == "--tls-key") return &settings.tls_key;
  return flag == "--token-file" ? &settings.token_file : nullptr;
}

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_HARNESS_BENCH_FLAGS_H_
