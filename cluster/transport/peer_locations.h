// The IP addresses of the peers that advertise a host name. Pure: it has no clock and does no I/O.
//
// DNS may give a peer's previous address for as long as a cache lives, as it does for a pod of Kubernetes that has
// moved. Two nodes that have both moved could then not reach each other. So a node remembers the IP address of each
// peer's last connection, and dials it there, at the advertised port, once its name has failed. The name and this
// detour take turns until one of them is answered, since either may be outdated.
//
// A location only says where to dial. Whoever answers there must still say the hello of the peer that was meant.
#ifndef TROUPE_CLUSTER_TRANSPORT_PEER_LOCATIONS_H_
#define TROUPE_CLUSTER_TRANSPORT_PEER_LOCATIONS_H_

#include <map>
#include <optional>
#include <string>

#include "actor/base/mutex.h"

namespace troupe {

// Takes an address with or without its port.
bool IsOnLoopback(const std::string& address);
// Whether the machine behind this host:port can change: the host is a name, and not localhost.
bool CanMove(const std::string& address);

// `peer` is always the host:port that a node advertises. Thread-safe; remembers 4,096 peers.
class PeerLocations {
 public:
  // This node has a new connection with the peer at `ip`.
  void OnConnected(const std::string& peer, const std::string& ip);
  // Another node has a connection with the peer at `ip`. Unless that is known already, the next dial goes there.
  void OnReported(const std::string& peer, const std::string& ip);

  void OnNameAnswered(const std::string& peer);
  void OnNameFailed(const std::string& peer);
  // `detour` is what DetourTo had returned for the dial.
  void OnDetourFailed(const std::string& peer, const std::string& detour);
  // Another node has answered at `detour`.
  void OnDetourTaken(const std::string& peer, const std::string& detour);

  std::optional<std::string> IpOf(const std::string& peer) const;
  // The IP:port at which to dial the peer next, unless it is the turn of its name.
  std::optional<std::string> DetourTo(const std::string& peer) const;

 private:
  struct Location {
    std::string ip;
    bool in_use = false;
  };

  // Null if the peer cannot move, or `ip` is no IP address.
  Location* FindOrAdd(const std::string& peer, const std::string& ip) TROUPE_REQUIRES(mutex_);
  // Whether the peer's location is still that of a dial, which may have begun before the peer moved.
  bool IsAt(const std::string& peer, const std::string& detour) const TROUPE_REQUIRES(mutex_);

  mutable Mutex mutex_;
  std::map<std::string, Location> locations_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRANSPORT_PEER_LOCATIONS_H_
