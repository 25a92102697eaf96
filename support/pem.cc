#include "support/pem.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <array>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"

namespace troupe::pem {
namespace {

// A block that was commented out with # does not count.
size_t CountBeginMarkers(std::string_view text) {
  size_t markers = 0;
  for (absl::string_view line : absl::StrSplit(absl::string_view(text.data(), text.size()), '\n')) {
    if (absl::StartsWith(absl::StripLeadingAsciiWhitespace(line), "#")) continue;
    for (size_t at = 0; (at = line.find("-----BEGIN", at)) != line.npos; ++at) ++markers;
  }
  return markers;
}

// Counts the blocks that OpenSSL can read and that hold no certificate on purpose.
size_t CountOtherBlocks(std::string_view text) {
  const OpenSslPtr<BIO> reader = ReadingBio(text);
  size_t blocks = 0;
  char* name = nullptr;
  char* header = nullptr;
  unsigned char* data = nullptr;
  for (long size = 0; PEM_read_bio(reader.get(), &name, &header, &data, &size) == 1;) {
    const std::string_view label = name;
    if (label == PEM_STRING_X509_CRL || label.ends_with(" KEY") || label.ends_with(" PARAMETERS") ||
        label.ends_with(" REQUEST")) {
      ++blocks;
    }
    OPENSSL_free(name);
    OPENSSL_free(header);
    OPENSSL_clear_free(data, static_cast<size_t>(size));
  }
  return blocks;
}

}  // namespace

absl::StatusOr<std::vector<Certificate>> ParseCertificates(std::string_view text) {
  // Errors left in this thread's queue would confuse its next user, which may be gRPC.
  const absl::Cleanup clear_errors = [] { ERR_clear_error(); };
  // Some tools write a C string together with its terminator.
  while (text.ends_with('\0')) text.remove_suffix(1);
  const OpenSslPtr<BIO> reader = ReadingBio(text);
  std::vector<Certificate> certificates;
  while (X509* certificate = PEM_read_bio_X509_AUX(reader.get(), nullptr, NoPassword, nullptr)) {
    certificates.emplace_back(certificate);
  }
  // OpenSSL takes everything outside a well-formed block for a comment. Without this check, a CA that was appended in
  // another form would not be trusted, and nobody would be told. DER and UTF-16 have a NUL.
  if (text.find('\0') != text.npos || CountBeginMarkers(text) > certificates.size() + CountOtherBlocks(text)) {
    return absl::InvalidArgumentError("has a damaged or incomplete certificate, or data in another format than PEM");
  }
  if (certificates.empty()) return absl::InvalidArgumentError("has no PEM certificate");
  return certificates;
}

Key ParseKey(std::string_view text) {
  Key key(PEM_read_bio_PrivateKey(ReadingBio(text).get(), nullptr, NoPassword, nullptr));
  ERR_clear_error();
  return key;
}

std::vector<std::string> HostsOf(const X509& certificate) {
  const OpenSslPtr<GENERAL_NAMES> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr)));
  std::vector<std::string> hosts;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    int type = 0;
    const void* value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names.get(), i), &type);
    if (type != GEN_DNS && type != GEN_IPADD) continue;
    const auto* string = static_cast<const ASN1_STRING*>(value);
    const unsigned char* bytes = ASN1_STRING_get0_data(string);
    const int size = ASN1_STRING_length(string);
    if (type == GEN_DNS) {
      hosts.emplace_back(bytes, bytes + size);
    } else if (size == sizeof(in_addr) || size == sizeof(in6_addr)) {
      std::array<char, INET6_ADDRSTRLEN> address = {};
      inet_ntop(size == sizeof(in_addr) ? AF_INET : AF_INET6, bytes, address.data(), address.size());
      hosts.emplace_back(address.data());
    }
  }
  return hosts;
}

}  // namespace troupe::pem
