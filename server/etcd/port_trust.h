// Whom etcd's port trusts, according to the node's settings.
#ifndef TROUPE_SERVER_ETCD_PORT_TRUST_H_
#define TROUPE_SERVER_ETCD_PORT_TRUST_H_

namespace troupe::etcd {

// Whose certificate and CA the port uses.
enum class PortTls {
  kOfNode,          // the node's, or none if the node has no TLS
  kOwnCertificate,  // --etcd-tls-cert, so plaintext is refused; a client's certificate must be from the nodes' CA
  kOwnCa,           // also --etcd-tls-ca, from which every client needs a certificate
};

struct PortTrust {
  PortTls tls = PortTls::kOfNode;
  // --etcd-client-cert-auth: the name in a certificate from --etcd-tls-ca is a login. One from the nodes' CA always is.
  bool client_cert_auth = false;
  // The operator has admitted anonymous callers from other machines, with --tls-mode=off or transitional.
  bool admits_strangers = false;
};

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_PORT_TRUST_H_
