#include "server/config/host_port.h"

#include <arpa/inet.h>
#include <netinet/in.h>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"

namespace troupe {
namespace {

bool IsHost(const std::string& host) {
  if (absl::StartsWith(host, "[")) {
    return host.size() > 2 && host.back() == ']' && host.find(':') != std::string::npos &&
           host.find_first_not_of("0123456789abcdefABCDEF:.", 1) == host.size() - 1;
  }
  return !host.empty() && host.find_first_not_of("0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_.") ==
                              std::string::npos;
}

}  // namespace

std::string HostOf(const std::string& address) { return address.substr(0, address.rfind(':')); }
std::string PortOf(const std::string& address) { return address.substr(address.rfind(':') + 1); }

bool IsHostPort(const std::string& text, int lowest_port) {
  if (text.find(':') == std::string::npos) return false;
  const std::string port = PortOf(text);
  int number = 0;
  return !port.empty() && port.find_first_not_of("0123456789") == std::string::npos &&
         absl::SimpleAtoi(port, &number) && number >= lowest_port && number <= 65535 && IsHost(HostOf(text));
}

bool IsWildcard(std::string host) {
  if (absl::StartsWith(host, "[")) host = host.substr(1, host.size() - 2);
  in6_addr address = {};
  if (inet_pton(AF_INET6, host.c_str(), &address) == 1) return IN6_IS_ADDR_UNSPECIFIED(&address);
  return inet_pton(AF_INET, host.c_str(), &address) == 1 && address.s6_addr32[0] == INADDR_ANY;
}

bool IsLoopback(std::string host) {
  if (absl::StartsWith(host, "[")) host = host.substr(1, host.size() - 2);
  in6_addr address = {};
  if (inet_pton(AF_INET6, host.c_str(), &address) == 1) return IN6_IS_ADDR_LOOPBACK(&address);
  return host == "localhost" || (inet_pton(AF_INET, host.c_str(), &address) == 1 && absl::StartsWith(host, "127."));
}

}  // namespace troupe
