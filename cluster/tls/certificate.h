// Reads names, usages and dates from X.509 certificates.
#ifndef TROUPE_CLUSTER_TLS_CERTIFICATE_H_
#define TROUPE_CLUSTER_TLS_CERTIFICATE_H_

#include <optional>
#include <string>
#include <string_view>

#include "cluster/tls/remote_peer.h"

struct x509_st;
struct stack_st_X509;

namespace troupe {

// `chain` begins with the certificate that is described.
CertificateIdentity IdentityOfChain(const stack_st_X509* chain);
// Describes the first certificate in `pem`, without verifying it.
std::optional<CertificateIdentity> IdentityOfPem(std::string_view pem);

absl::Time NotBefore(const x509_st* certificate);
absl::Time NotAfter(const x509_st* certificate);
// Whether the extended key usage lists `usage`, an XKU_ constant. Without that extension it does not.
bool HasExtendedUsage(x509_st* certificate, unsigned usage);
// Whether the extended key usage permits `usage` by the rule of Go, and so of etcd: the extension is absent, or lists
// `usage` or anyExtendedKeyUsage.
bool AllowsExtendedUsage(x509_st* certificate, unsigned usage);
// Why OpenSSL refuses a certificate of a chain for `role`, which is XKU_SSL_CLIENT or XKU_SSL_SERVER. The text follows
// the words "the certificate".
std::string WhyUnfitForRole(x509_st* certificate, unsigned role, bool is_issuer);

// Whom the certificate is for, escaped and shortened for a message.
std::string PrintableName(const CertificateIdentity& identity);

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TLS_CERTIFICATE_H_
