#include "clients/cpp/internal/connections/hosts_file.h"

#include <arpa/inet.h>

#include <algorithm>
#include <fstream>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"

namespace troupe {
namespace {

bool IsIpAddress(int family, const std::string& text) {
  in6_addr parsed{};
  return inet_pton(family, text.c_str(), &parsed) == 1;
}

}  // namespace

std::optional<std::string> TargetInHosts(const std::string& host_port, std::istream& hosts) {
  const std::vector<std::string> parts = absl::StrSplit(host_port, ':');
  if (parts.size() != 2 || IsIpAddress(AF_INET, parts[0])) return std::nullopt;
  const std::string& port = parts[1];
  if (port.empty() || port.find_first_not_of("0123456789") != std::string::npos) return std::nullopt;
  const auto is_host = [&](const std::string& name) { return absl::EqualsIgnoreCase(name, parts[0]); };
  std::vector<std::string> ipv4;
  std::vector<std::string> ipv6;
  for (std::string line; std::getline(hosts, line);) {
    const std::vector<std::string> words =
        absl::StrSplit(line.substr(0, line.find('#')), absl::ByAnyChar(" \t\r"), absl::SkipEmpty());
    if (words.empty() || std::none_of(words.begin() + 1, words.end(), is_host)) continue;
    if (IsIpAddress(AF_INET, words[0])) ipv4.push_back(absl::StrCat(words[0], ":", port));
    if (IsIpAddress(AF_INET6, words[0])) ipv6.push_back(absl::StrCat("[", words[0], "]:", port));
  }
  if (ipv4.empty() == ipv6.empty()) return std::nullopt;
  return ipv6.empty() ? "ipv4:" + absl::StrJoin(ipv4, ",") : "ipv6:" + absl::StrJoin(ipv6, ",");
}

std::optional<std::string> TargetInHostsFile(const std::string& host_port, grpc::ChannelArguments& arguments) {
  std::ifstream hosts("/etc/hosts");
  std::optional<std::string> target = TargetInHosts(host_port, hosts);
  if (target.has_value()) arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY, host_port);
  return target;
}

}  // namespace troupe
