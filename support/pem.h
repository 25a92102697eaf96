// Parses certificates and keys with OpenSSL.
#ifndef TROUPE_SUPPORT_PEM_H_
#define TROUPE_SUPPORT_PEM_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "support/file.h"
#include "support/openssl.h"

namespace troupe::pem {

using Certificate = OpenSslPtr<X509>;
using Key = OpenSslPtr<EVP_PKEY>;

// Reads a file of credentials, with the errors of file::Read.
inline absl::StatusOr<std::string> ReadFile(const std::string& path) { return file::Read(path, 4 << 20); }

// Empty if the text has no certificate, a damaged one, or one in a form that OpenSSL would skip.
std::vector<Certificate> ParseCertificates(std::string_view text);
// Why ParseCertificates returns none, as words that follow the file's name.
std::string WhyNoCertificates(std::string_view text);
// Null if the text has no private key, or an encrypted one.
Key ParseKey(std::string_view text);

// The DNS names and IP addresses that the certificate is valid for. They may contain any bytes.
std::vector<std::string> HostsOf(const X509& certificate);

}  // namespace troupe::pem

#endif  // TROUPE_SUPPORT_PEM_H_
