// Parses certificates and keys with OpenSSL.
#ifndef TROUPE_SUPPORT_PEM_H_
#define TROUPE_SUPPORT_PEM_H_

#include <openssl/evp.h>
#include <openssl/x509.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace troupe::pem {

template <auto Free>
struct Deleter {
  template <typename T>
  void operator()(T* object) const {
    Free(object);
  }
};
template <typename T, auto Free>
using Owned = std::unique_ptr<T, Deleter<Free>>;

using Certificate = Owned<X509, X509_free>;
using Key = Owned<EVP_PKEY, EVP_PKEY_free>;

// The content of a regular file of at most 4 MiB. The message of an error is only its cause.
absl::StatusOr<std::string> ReadFile(const std::string& path);

// Empty if the text has no certificate, a damaged one, or one in a form that OpenSSL would skip.
std::vector<Certificate> ParseCertificates(std::string_view text);
// Why ParseCertificates returns none, as words that follow the file's name.
std::string WhyNoCertificates(std::string_view text);
// Null if the text has no private key, or an encrypted one.
Key ParseKey(std::string_view text);

absl::Time ToTime(const ASN1_TIME* time);
// The DNS names and IP addresses that the certificate is valid for. They may contain any bytes.
std::vector<std::string> HostsOf(const X509& certificate);

}  // namespace troupe::pem

#endif  // TROUPE_SUPPORT_PEM_H_
