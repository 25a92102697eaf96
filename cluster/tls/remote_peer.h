// What a connection has established about its other side.
#ifndef TROUPE_CLUSTER_TLS_REMOTE_PEER_H_
#define TROUPE_CLUSTER_TLS_REMOTE_PEER_H_

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/time/time.h"

namespace troupe {

// The names come from outside, so escape them before they go to a log or a terminal.
struct CertificateIdentity {
  std::string common_name;
  std::vector<std::string> dns_names;
  // Whether its extended key usage lists serverAuth. Only such a certificate can be a node's.
  bool server_auth = false;
  // The earliest expiry in its chain, and the lifetime of that certificate.
  absl::Time expires = absl::InfiniteFuture();
  absl::Duration lifetime = absl::InfiniteDuration();

  // DNS names count only without a common name, since the certificates of several nodes may share them.
  bool IsForNode(std::string_view name) const {
    if (!server_auth) return false;
    return common_name.empty() ? std::ranges::find(dns_names, name) != dns_names.end() : common_name == name;
  }
};

struct RemotePeer {
  std::string address;  // without the port
  bool tls = false;
  // Set if the peer has presented one, which the CA bundle then has verified.
  std::optional<CertificateIdentity> certificate;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TLS_REMOTE_PEER_H_
