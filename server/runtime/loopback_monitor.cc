#include "server/runtime/loopback_monitor.h"

#include <ifaddrs.h>
#include <netdb.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <set>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/transport/resolve.h"
#include "server/config/host_port.h"

namespace troupe {
namespace {

constexpr Duration kLookupInterval = absl::Seconds(2);

// Empty for a family other than IPv4 and IPv6.
std::string IpOf(const sockaddr* address) {
  std::array<char, NI_MAXHOST> host{};
  getnameinfo(address, sizeof(sockaddr_storage), host.data(), host.size(), nullptr, 0, NI_NUMERICHOST);
  return host.data();
}

// Empty if the name does not resolve.
std::vector<std::string> IpsOf(const std::string& host_port) {
  std::vector<std::string> ips;
  for (const SocketAddress& address : LookUp(host_port, 0).value_or(std::vector<SocketAddress>())) {
    ips.push_back(IpOf(reinterpret_cast<const sockaddr*>(&address.storage)));
  }
  return ips;
}

std::set<std::string> IpsOfThisMachine() {
  std::set<std::string> ips;
  ifaddrs* interfaces = nullptr;
  if (getifaddrs(&interfaces) != 0) return ips;
  for (const ifaddrs* each = interfaces; each != nullptr; each = each->ifa_next) {
    const sockaddr* address = each->ifa_addr;
    if (address != nullptr && (address->sa_family == AF_INET || address->sa_family == AF_INET6)) {
      ips.insert(IpOf(address));
    }
  }
  freeifaddrs(interfaces);
  return ips;
}

bool AnyIsOnAnotherMachine(const std::vector<std::string>& addresses) {
  const std::set<std::string> own = IpsOfThisMachine();
  const auto is_local = [&own](const std::string& ip) { return IsLoopback(ip) || own.contains(ip); };
  return std::ranges::any_of(addresses, [&is_local](const std::string& address) {
    const std::vector<std::string> ips = IpsOf(address);
    return !ips.empty() && std::ranges::none_of(ips, is_local);
  });
}

std::optional<Problem> LoopbackWarning(const std::string& listening, const std::string& advertised) {
  constexpr char kConsequence[] = ", so the nodes on other machines cannot connect to this one";
  const std::string host = HostOf(listening);
  const std::vector<std::string> bound = IpsOf(listening);
  if (!bound.empty() && std::ranges::all_of(bound, IsLoopback)) {
    const std::string cause = IsLoopback(host)
                                  ? absl::StrCat("--listen is the loopback address ", host)
                                  : absl::StrCat(host, " in --listen resolves to the loopback address ", bound.front());
    return Problem{.summary = cause + kConsequence,
                   .remedy = absl::StrCat("restart the node with --listen=0.0.0.0:", PortOf(listening),
                                          ", or with an IP address of its machine that the other nodes can reach")};
  }
  // An advertised name is resolved by the other machines, so what it means on this one does not matter.
  if (!IsLoopback(HostOf(advertised))) return std::nullopt;
  return Problem{.summary = absl::StrCat("the node advertises the loopback address ", HostOf(advertised), kConsequence),
                 .remedy = "restart the node with an address in --advertise that the other nodes can reach"};
}

}  // namespace

LoopbackMonitor::LoopbackMonitor(const std::string& listening, const std::string& advertised)
    : warning_(LoopbackWarning(listening, advertised)) {}

std::optional<Problem> LoopbackMonitor::Check(std::vector<std::string> others, Instant now) {
  std::erase_if(others, [](const std::string& address) { return IsLoopback(HostOf(address)); });
  if (!warning_.has_value() || others.empty()) return std::nullopt;
  const MutexLock lock(mutex_);
  if (lookup_.valid() && lookup_.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
    others_are_remote_ = lookup_.get();
  }
  if (!lookup_.valid() && now >= next_lookup_) {
    next_lookup_ = now + kLookupInterval;
    std::packaged_task<bool()> task([others = std::move(others)] { return AnyIsOnAnotherMachine(others); });
    lookup_ = task.get_future();
    // Detached, so that a name server that does not answer cannot delay the node's stop.
    std::thread(std::move(task)).detach();
  }
  return others_are_remote_ ? warning_ : std::nullopt;
}

}  // namespace troupe
