#include "server/config/config_warnings.h"

#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "support/nearest.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr absl::string_view kPrefix = "TROUPE_";

std::optional<std::string> PathWarning(const std::string& setting, const std::string& path) {
  const std::string subject = absl::StrCat(setting, " ", Quoted(path), " is used literally");
  if (path.starts_with('~') || path.find('$') != std::string::npos) {
    return subject + ": ~ and $VARIABLES are not expanded";
  }
  if (path != Harmless(path) || path != absl::StripAsciiWhitespace(path) || path.find_first_of("\"'") == 0) {
    return subject + ", including its quotes, whitespace or unprintable characters";
  }
  return std::nullopt;
}

// Reports only near misses, because the CLI and Kubernetes service links use the same prefix.
std::optional<std::string> VariableWarning(absl::string_view assignment) {
  absl::string_view name = assignment.substr(0, assignment.find('='));
  if (!absl::ConsumePrefix(&name, kPrefix)) return std::nullopt;
  if (name == "REINITIALIZE" || name == "REPLACE_COPY") {
    return absl::StrCat(kPrefix, name, " is ignored; use the flag --reinitialize");
  }
  std::vector<std::string> known = NodeVariables();
  for (std::string& variable : known) variable.erase(0, kPrefix.size());
  const std::string nearest = Nearest(std::string(name), known);
  // Ignoring TROUPE_TLS_CERT_FILE silently would leave the node in plaintext.
  if (nearest.empty() && (absl::StartsWith(name, "TLS_") || absl::StrContains(name, "_TLS_"))) {
    return absl::StrCat(kPrefix, Escaped(std::string(name)), " is ignored; see --help=security");
  }
  if (nearest.empty() || nearest == name) return std::nullopt;
  return absl::StrCat(kPrefix, Escaped(std::string(name)), " is ignored; nearest: ", kPrefix, nearest);
}

}  // namespace

std::vector<std::string> ConfigWarnings(const ParsedConfig& parsed, const char* const* environment) {
  std::vector<std::string> warnings;
  if (parsed.empty_file) warnings.emplace_back("the config file has no settings");
  const NodeConfig& config = parsed.config;
  for (const auto& warning :
       {PathWarning("data-dir", config.data_dir), PathWarning("tls-cert", config.tls_cert),
        PathWarning("tls-key", config.tls_key), PathWarning("tls-ca", config.tls_ca),
        PathWarning("etcd-tls-cert", config.etcd_tls_cert), PathWarning("etcd-tls-key", config.etcd_tls_key),
        PathWarning("etcd-tls-ca", config.etcd_tls_ca), PathWarning("http-tls-cert", config.http_tls_cert),
        PathWarning("http-tls-key", config.http_tls_key)}) {
    if (warning.has_value()) warnings.push_back(*warning);
  }
  for (; *environment != nullptr; ++environment) {
    if (const auto warning = VariableWarning(*environment)) warnings.push_back(*warning);
  }
  return warnings;
}

}  // namespace troupe
