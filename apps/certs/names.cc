#include "apps/certs/names.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <optional>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"

namespace troupe::certs {
namespace {

constexpr size_t kMaxUserBytes = 64;
constexpr size_t kMaxNodeBytes = 63;
constexpr size_t kMaxNames = 1000;
constexpr size_t kMaxHosts = 100;

std::string InQuotes(const std::string& text) {
  return absl::StrCat("\"", absl::CHexEscape(text.substr(0, 80)), text.size() > 80 ? "...\"" : "\"");
}

bool HasOnlyAlphanumericsAnd(absl::string_view punctuation, absl::string_view text) {
  return std::ranges::all_of(text, [&](char c) { return absl::ascii_isalnum(c) || absl::StrContains(punctuation, c); });
}

absl::Status CheckName(const std::string& name, CertKind kind, bool renew) {
  const bool user = kind == CertKind::kUser;
  const bool fits = user ? name.size() <= kMaxUserBytes && HasOnlyAlphanumericsAnd("._-@", name)
                         : name.size() <= kMaxNodeBytes && HasOnlyAlphanumericsAnd("._-", name) &&
                               std::ranges::none_of(name, absl::ascii_isupper);
  if (!fits || name.empty() || !absl::ascii_isalnum(name[0])) {
    return absl::InvalidArgumentError(
        absl::StrCat(InQuotes(name), " is not a valid ",
                     user ? "user name: use 1 to 64 of A-Z a-z 0-9 . _ - @" : "node name: use 1 to 63 of a-z 0-9 . _ -",
                     ", starting with a letter or a digit"));
  }
  if (absl::EqualsIgnoreCase(name, kCaName)) {
    return absl::InvalidArgumentError("the name ca is reserved for the CA's files; choose another");
  }
  if (absl::EqualsIgnoreCase(name, kAdminName) && !(user && renew && name == kAdminName)) {
    return absl::InvalidArgumentError(
        "the name admin is reserved, and its certificate is always written; to replace it, use --renew --user=admin");
  }
  return absl::OkStatus();
}

std::optional<std::string> CanonicalAddress(const std::string& host) {
  if (absl::StrContains(host, '\0')) return std::nullopt;
  for (const int family : {AF_INET, AF_INET6}) {
    in6_addr bytes = {};
    std::array<char, INET6_ADDRSTRLEN> text = {};
    if (inet_pton(family, host.c_str(), &bytes) == 1) return inet_ntop(family, &bytes, text.data(), text.size());
  }
  return std::nullopt;
}

// Underscores are allowed because container runtimes put them into host names.
bool IsDnsName(absl::string_view name) {
  const std::vector<absl::string_view> labels = absl::StrSplit(name, '.');
  const auto is_label = [](absl::string_view label) {
    return !label.empty() && label.size() <= 63 && label.front() != '-' && label.back() != '-' &&
           HasOnlyAlphanumericsAnd("-_", label);
  };
  return name.size() <= 253 && std::ranges::all_of(labels, is_label) &&
         !std::ranges::all_of(labels.back(), absl::ascii_isdigit);
}

std::optional<std::string> CanonicalHost(const std::string& host) {
  if (host.starts_with('[') && host.ends_with(']')) return CanonicalAddress(host.substr(1, host.size() - 2));
  if (std::optional<std::string> address = CanonicalAddress(host)) return address;
  absl::string_view name = host;
  // Clients ignore a wildcard with only one label after it.
  if (absl::ConsumePrefix(&name, "*.") && !absl::StrContains(name, '.')) return std::nullopt;
  if (!IsDnsName(name)) return std::nullopt;
  return absl::AsciiStrToLower(host);
}

}  // namespace

bool IsIpAddress(const std::string& host) { return CanonicalAddress(host).has_value(); }

absl::Status CheckRequest(const Request& request) {
  if (request.directory.empty()) return absl::InvalidArgumentError("the directory's name is empty");
  if (request.nodes.empty() && request.users.empty()) {
    return absl::InvalidArgumentError("name at least one node or --user, as in: troupe certs DIR n1 n2 n3");
  }
  if (request.nodes.empty() && !request.hosts.empty()) {
    return absl::InvalidArgumentError("--host applies to nodes; name at least one");
  }
  if (request.nodes.size() + request.users.size() > kMaxNames || request.hosts.size() > kMaxHosts) {
    return absl::InvalidArgumentError(absl::StrCat("give at most ", kMaxNames, " names and ", kMaxHosts, " hosts"));
  }
  if (request.days < 1 || request.days > kMaxDays) {
    return absl::InvalidArgumentError(absl::StrCat("--days must be from 1 to ", kMaxDays));
  }
  // Some file systems ignore case.
  std::set<std::string> seen;
  for (const CertKind kind : {CertKind::kNode, CertKind::kUser}) {
    for (const std::string& name : kind == CertKind::kNode ? request.nodes : request.users) {
      if (absl::Status valid = CheckName(name, kind, request.renew); !valid.ok()) return valid;
      if (!seen.insert(absl::AsciiStrToLower(name)).second) {
        return absl::InvalidArgumentError(absl::StrCat("the name ", name, " is given twice; each needs its own files"));
      }
    }
  }
  for (const std::string& node : request.nodes) {
    if (const auto hosts = HostsFor(node, request.hosts); !hosts.ok()) return hosts.status();
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<std::string>> HostsFor(const std::string& node, const std::vector<std::string>& patterns) {
  std::vector<std::string> hosts;
  const auto add = [&hosts](const std::string& host) {
    if (std::ranges::find(hosts, host) == hosts.end()) hosts.push_back(host);
  };
  if (IsDnsName(node)) add(node);
  for (const std::string& pattern : patterns) {
    const std::string host = absl::StrReplaceAll(pattern, {{"{name}", node}});
    const std::optional<std::string> canonical = CanonicalHost(host);
    if (!canonical.has_value()) {
      return absl::InvalidArgumentError(
          absl::StrCat("--host: ", InQuotes(host),
                       " is not a DNS name, an IP address or a wildcard like *.example.com; give one per flag, "
                       "without a port"));
    }
    add(*canonical);
  }
  for (const char* loopback : {"localhost", "127.0.0.1", "::1"}) add(loopback);
  return hosts;
}

}  // namespace troupe::certs
