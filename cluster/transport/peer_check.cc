#include "cluster/transport/peer_check.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "cluster/tls/certificate.h"

namespace troupe {

absl::Status CheckIsNode(TlsMode mode, const RemotePeer& peer) {
  if (!peer.tls) {
    if (mode != TlsMode::kRequired) return absl::OkStatus();
    return absl::PermissionDeniedError("TLS is required; start every node with --tls-cert, --tls-key and --tls-ca");
  }
  if (!peer.certificate.has_value()) return absl::PermissionDeniedError("a node must present its certificate");
  if (peer.certificate->server_auth) return absl::OkStatus();
  return absl::PermissionDeniedError(absl::StrCat("the certificate of ", PrintableName(*peer.certificate),
                                                  " is for a client; a node needs one with the usage serverAuth"));
}

absl::Status CheckIsNode(TlsMode mode, const RemotePeer& peer, const std::string& name) {
  if (absl::Status node = CheckIsNode(mode, peer); !node.ok() || !peer.tls) return node;
  if (peer.certificate->IsForNode(name)) return absl::OkStatus();
  constexpr size_t kMaxShownBytes = 63;
  return absl::PermissionDeniedError(absl::StrCat("node ", absl::CEscape(name.substr(0, kMaxShownBytes)),
                                                  " presented the certificate of ", PrintableName(*peer.certificate)));
}

}  // namespace troupe
