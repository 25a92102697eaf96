#include "support/pem.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <array>
#include <optional>

#include "support/pem_text.h"

namespace troupe::pem {

std::vector<Certificate> ParseCertificates(std::string_view text) {
  if (FindPemFault(std::string(text)).has_value()) return {};
  const auto reader = ReadingBio(text);
  std::vector<Certificate> certificates;
  while (X509* certificate = PEM_read_bio_X509(reader.get(), nullptr, NoPassword, nullptr)) {
    certificates.emplace_back(certificate);
  }
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) certificates.clear();
  ERR_clear_error();
  return certificates;
}

std::string WhyNoCertificates(std::string_view text) {
  const std::optional<PemFault> fault = FindPemFault(std::string(text));
  return fault.has_value() ? fault->problem + "; " + fault->remedy : "holds no valid certificate in PEM format";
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
