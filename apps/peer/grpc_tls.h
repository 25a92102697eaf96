// Mutual TLS for the calls that a node makes to other nodes with grpc++.
#ifndef TROUPE_APPS_PEER_GRPC_TLS_H_
#define TROUPE_APPS_PEER_GRPC_TLS_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "cluster/tls/remote_peer.h"

namespace grpc {
class ChannelCredentials;
class ClientContext;
class Status;
}  // namespace grpc

namespace troupe {

class TlsContext;

// Credentials for one channel, with the files that `tls` uses now; plaintext if it is null. They verify the server's
// chain but not its host name, so the caller must check the node's name (peer_check.h).
std::shared_ptr<grpc::ChannelCredentials> PeerCredentials(const TlsContext* tls);

// The server of a call that has had a response. The address is left empty.
RemotePeer ServerOf(const grpc::ClientContext& context, bool tls);

// kPermissionDenied with the server's escaped message if it has rejected the caller, and otherwise OK.
absl::Status RejectionIn(const grpc::Status& status);

// Finds the causes of failed handshakes, which gRPC does not report. Blocks for at most `timeout`. Each result is
// kUnimplemented if that node has no TLS, kPermissionDenied for a certificate error, and otherwise OK.
std::vector<absl::Status> DiagnoseTls(const TlsContext& tls, const std::vector<std::string>& addresses,
                                      absl::Duration timeout);

}  // namespace troupe

#endif  // TROUPE_APPS_PEER_GRPC_TLS_H_
