// The grpc++ channels on which a node calls other nodes, and their mutual TLS.
#ifndef TROUPE_SERVER_PEER_GRPC_TLS_H_
#define TROUPE_SERVER_PEER_GRPC_TLS_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "cluster/tls/remote_peer.h"

namespace grpc {
class Channel;
class ChannelArguments;
class ClientContext;
class Status;
}  // namespace grpc

namespace troupe {

class RevocationCheck;
class TlsContext;

// A channel for one call, with a connection of its own and no retry of a failed connection attempt. It may be released
// at any time: an attempt that is still in progress ends in the background, and its connection is closed.
//
// It has the files that `tls` uses now, or is plaintext if that is null. It verifies the server's chain but not its
// host name, so the caller must check the node's name (peer_check.h).
std::shared_ptr<grpc::Channel> PeerChannel(const std::string& target, const TlsContext* tls,
                                           grpc::ChannelArguments arguments);

// The server of a call that has had a response. The address is left empty.
RemotePeer ServerOf(const grpc::ClientContext& context, bool tls);
// Gives `check` the chain of that server, because gRPC ignores the revocation lists in a CA file.
void WatchServer(const grpc::ClientContext& context, RevocationCheck& check);

// kPermissionDenied with the server's escaped message if it has rejected the caller, and otherwise OK.
absl::Status RejectionIn(const grpc::Status& status);

// Finds the causes of failed handshakes, which gRPC does not report. Blocks for at most `timeout`. Each result is
// kUnimplemented if that node has no TLS, kPermissionDenied for a certificate error, and otherwise OK.
std::vector<absl::Status> DiagnoseTls(const TlsContext& tls, const std::vector<std::string>& addresses,
                                      absl::Duration timeout);

}  // namespace troupe

#endif  // TROUPE_SERVER_PEER_GRPC_TLS_H_
