// Whose certificate and CA etcd's port uses.
#ifndef TROUPE_SERVER_ETCD_PORT_TLS_H_
#define TROUPE_SERVER_ETCD_PORT_TLS_H_

namespace troupe::etcd {

enum class PortTls {
  kOfNode,          // the node's, or none if the node has no TLS
  kOwnCertificate,  // --etcd-tls-cert, so plaintext is refused; a client's certificate must be from the nodes' CA
  kOwnCa,           // also --etcd-tls-ca, from which every client needs a certificate
};

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_PORT_TLS_H_
