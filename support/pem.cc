#include "support/pem.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <optional>
#include <system_error>

#include "absl/cleanup/cleanup.h"
#include "support/pem_text.h"

namespace troupe::pem {
namespace {

constexpr size_t kMaxFileBytes = 4 << 20;

absl::Status FileError() { return {absl::ErrnoToStatusCode(errno), std::generic_category().message(errno)}; }

Owned<BIO, BIO_free> Reader(std::string_view text) {
  return Owned<BIO, BIO_free>(BIO_new_mem_buf(text.empty() ? "" : text.data(), static_cast<int>(text.size())));
}

// OpenSSL would otherwise prompt on the terminal.
int NoPassword(char*, int, int, void*) { return -1; }

}  // namespace

absl::StatusOr<std::string> ReadFile(const std::string& path) {
  // Without O_NONBLOCK, opening a FIFO waits for a writer.
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (fd < 0) return FileError();
  const absl::Cleanup closer = [fd] { close(fd); };
  struct stat info = {};
  if (fstat(fd, &info) != 0) return FileError();
  if (!S_ISREG(info.st_mode)) return absl::InvalidArgumentError("not a regular file");
  std::string text;
  std::array<char, 4096> buffer;
  while (text.size() <= kMaxFileBytes) {
    const ssize_t count = read(fd, buffer.data(), buffer.size());
    if (count == 0) return text;
    if (count < 0 && errno != EINTR) return FileError();
    if (count > 0) text.append(buffer.data(), static_cast<size_t>(count));
  }
  return absl::InvalidArgumentError("larger than 4 MiB");
}

std::vector<Certificate> ParseCertificates(std::string_view text) {
  if (FindPemFault(std::string(text)).has_value()) return {};
  const auto reader = Reader(text);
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
  Key key(PEM_read_bio_PrivateKey(Reader(text).get(), nullptr, NoPassword, nullptr));
  ERR_clear_error();
  return key;
}

absl::Time ToTime(const ASN1_TIME* time) {
  tm fields = {};
  return ASN1_TIME_to_tm(time, &fields) == 1 ? absl::FromTM(fields, absl::UTCTimeZone()) : absl::UnixEpoch();
}

std::vector<std::string> HostsOf(const X509& certificate) {
  const Owned<GENERAL_NAMES, GENERAL_NAMES_free> names(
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
