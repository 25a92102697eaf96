#include "cluster/transport/peer_locations.h"

#include <netdb.h>

#include <algorithm>
#include <array>

#include "absl/strings/str_cat.h"
#include "cluster/transport/resolve.h"

namespace troupe {
namespace {

constexpr size_t kMaxLocations = 4096;

// This never asks DNS.
bool IsNumeric(const std::string& host_port) { return LookUp(host_port, AI_NUMERICHOST).ok(); }

std::string WithPortOf(const std::string& peer, const std::string& ip) {
  const std::string port = peer.substr(peer.rfind(':') + 1);
  return ip.find(':') == std::string::npos ? absl::StrCat(ip, ":", port) : absl::StrCat("[", ip, "]:", port);
}

}  // namespace

bool IsOnLoopback(const std::string& address) {
  return address == "::1" || std::ranges::any_of(std::array{"127.", "[::1]:", "localhost:"},
                                                 [&address](const char* start) { return address.starts_with(start); });
}

bool CanMove(const std::string& address) { return !IsOnLoopback(address) && !IsNumeric(address); }

void PeerLocations::OnConnected(const std::string& peer, const std::string& ip) {
  MutexLock lock(mutex_);
  if (Location* const location = FindOrAdd(peer, ip)) location->ip = ip;
}

void PeerLocations::OnReported(const std::string& peer, const std::string& ip) {
  MutexLock lock(mutex_);
  // A report follows each failed dial. If it always counted, the name would never get another turn.
  Location* const location = FindOrAdd(peer, ip);
  if (location != nullptr && location->ip != ip) *location = {.ip = ip, .in_use = true};
}

void PeerLocations::OnNameAnswered(const std::string& peer) {
  MutexLock lock(mutex_);
  if (locations_.contains(peer)) locations_.at(peer).in_use = false;
}

void PeerLocations::OnNameFailed(const std::string& peer) {
  MutexLock lock(mutex_);
  if (locations_.contains(peer)) locations_.at(peer).in_use = true;
}

void PeerLocations::OnDetourFailed(const std::string& peer, const std::string& detour) {
  MutexLock lock(mutex_);
  if (IsAt(peer, detour)) locations_.at(peer).in_use = false;
}

void PeerLocations::OnDetourTaken(const std::string& peer, const std::string& detour) {
  MutexLock lock(mutex_);
  if (IsAt(peer, detour)) locations_.erase(peer);
}

std::optional<std::string> PeerLocations::IpOf(const std::string& peer) const {
  MutexLock lock(mutex_);
  const auto found = locations_.find(peer);
  if (found == locations_.end()) return std::nullopt;
  return found->second.ip;
}

std::optional<std::string> PeerLocations::DetourTo(const std::string& peer) const {
  MutexLock lock(mutex_);
  const auto found = locations_.find(peer);
  if (found == locations_.end() || !found->second.in_use) return std::nullopt;
  return WithPortOf(peer, found->second.ip);
}

PeerLocations::Location* PeerLocations::FindOrAdd(const std::string& peer, const std::string& ip) {
  if (!CanMove(peer) || !IsNumeric(WithPortOf(peer, ip))) return nullptr;
  // Whoever is forgotten is dialled by name, or found again.
  if (locations_.size() >= kMaxLocations && !locations_.contains(peer)) locations_.clear();
  return &locations_[peer];
}

bool PeerLocations::IsAt(const std::string& peer, const std::string& detour) const {
  const auto found = locations_.find(peer);
  return found != locations_.end() && WithPortOf(peer, found->second.ip) == detour;
}

}  // namespace troupe
