// Decides whether the other side of a connection may act as a node.
#ifndef TROUPE_CLUSTER_TRANSPORT_PEER_CHECK_H_
#define TROUPE_CLUSTER_TRANSPORT_PEER_CHECK_H_

#include <string>

#include "absl/status/status.h"
#include "cluster/tls/remote_peer.h"
#include "cluster/tls/tls_mode.h"

namespace troupe {

// A TLS connection needs a node's certificate in every mode. The error is worded for the logs of both sides.
absl::Status CheckIsNode(TlsMode mode, const RemotePeer& peer);
// Also checks that the certificate is for `name`, which the peer claims.
absl::Status CheckIsNode(TlsMode mode, const RemotePeer& peer, const std::string& name);

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRANSPORT_PEER_CHECK_H_
