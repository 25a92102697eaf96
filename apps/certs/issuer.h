// Makes keys and X.509 certificates with OpenSSL. It touches no files.
#ifndef TROUPE_APPS_CERTS_ISSUER_H_
#define TROUPE_APPS_CERTS_ISSUER_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "apps/certs/certs.h"
#include "support/pem.h"

namespace troupe::certs {

struct KeyPair {
  pem::Key key;
  pem::Certificate certificate;
};

struct Profile {
  CertKind kind = CertKind::kCa;
  std::string name;  // ignored for a CA, which is named after its key
  std::vector<std::string> hosts;
  absl::Time now, expires;
};

// EC P-256.
absl::StatusOr<pem::Key> GenerateKey();
// A null `ca` makes the certificate self-signed.
absl::StatusOr<pem::Certificate> Sign(const Profile& profile, EVP_PKEY& key, const KeyPair* ca);

CertKind KindOf(X509& certificate);
std::string ToPem(const EVP_PKEY& key);
std::string ToPem(const X509& certificate);

}  // namespace troupe::certs

#endif  // TROUPE_APPS_CERTS_ISSUER_H_
