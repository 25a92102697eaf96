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

// Returns at least one certificate. Comments, keys and revocation lists may stand between the certificates. The message
// of an error follows the file's name, as in "has no PEM certificate", and kCertificateRemedy is its remedy.
absl::StatusOr<std::vector<Certificate>> ParseCertificates(std::string_view text);
inline constexpr char kCertificateRemedy[] =
    "save the file as ASCII with LF or CRLF, and put -----BEGIN CERTIFICATE----- on a line of its own, not indented; "
    "convert DER and PKCS#7 with openssl";

// Null if the text has no private key, or an encrypted one.
Key ParseKey(std::string_view text);
inline constexpr char kKeyRemedy[] =
    "give the certificate's key in PKCS#8, PKCS#1 or SEC1 format, saved as ASCII with LF or CRLF, and not indented";

// The DNS names and IP addresses that the certificate is valid for. They may contain any bytes.
std::vector<std::string> HostsOf(const X509& certificate);

}  // namespace troupe::pem

#endif  // TROUPE_SUPPORT_PEM_H_
