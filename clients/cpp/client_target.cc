#include "clients/cpp/client_target.h"

#include <algorithm>
#include <cstdlib>
#include <random>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"

namespace troupe {
namespace {

constexpr char kDefaultEndpoint[] = "127.0.0.1:7101";

std::string Variable(const char* name) {
  const char* const value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): nothing here changes the environment
  return value == nullptr ? "" : value;
}

// Like the CLI, this accepts http://HOST:PORT/.
std::vector<std::string> SplitEndpoints(const std::string& list) {
  std::vector<std::string> endpoints = absl::StrSplit(list, ',', absl::SkipWhitespace());
  for (std::string& endpoint : endpoints) {
    absl::StripAsciiWhitespace(&endpoint);
    constexpr std::string_view kHttp = "http://";
    if (!absl::AsciiStrToLower(endpoint).starts_with(kHttp)) continue;
    endpoint.erase(0, kHttp.size());
    if (endpoint.ends_with('/')) endpoint.pop_back();
  }
  return endpoints;
}

void AddVariables(ClientOptions& options) {
  const std::string endpoints_only = Variable("TROUPE_ENDPOINTS_ONLY");
  options.endpoints_only |= endpoints_only == "true" || endpoints_only == "1";
  // A token from the environment would override the certificate that the caller has chosen.
  const bool has_identity =
      !options.tls_cert.empty() || !options.tls_key.empty() || !options.token.empty() || !options.token_file.empty();
  if (has_identity) return;
  options.tls_cert = Variable("TROUPE_TLS_CERT");
  options.tls_key = Variable("TROUPE_TLS_KEY");
  options.token_file = Variable("TROUPE_TOKEN_FILE");
  options.token = Variable("TROUPE_TOKEN");
  absl::StripAsciiWhitespace(&options.token);
}

}  // namespace

ClientTarget::ClientTarget(std::vector<std::string> given, ClientOptions given_options)
    : endpoints(SplitEndpoints(absl::StrJoin(given, ","))), options(std::move(given_options)) {
  // Also with given endpoints, or the first request would go out in plaintext. Those endpoints may belong to another
  // cluster than the variables do, so they get no certificate or token from there.
  if (options.tls_ca.empty()) options.tls_ca = Variable("TROUPE_TLS_CA");
  if (given.empty()) {
    endpoints = SplitEndpoints(Variable("TROUPE_ENDPOINT"));
    if (endpoints.empty()) endpoints = {kDefaultEndpoint};
    AddVariables(options);
  } else if (endpoints.empty()) {
    endpoints = std::move(given);  // calls fail, instead of reaching a cluster that was not meant
  }
  if (options.ordered_endpoints) return;
  std::random_device random;
  const auto first = std::uniform_int_distribution<std::ptrdiff_t>(0, std::ssize(endpoints) - 1)(random);
  std::ranges::rotate(endpoints, endpoints.begin() + first);
}

}  // namespace troupe
