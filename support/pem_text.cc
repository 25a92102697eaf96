#include "support/pem_text.h"

#include <algorithm>
#include <cstddef>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"

namespace troupe {
namespace {

constexpr char kByteOrderMark[] = "\xef\xbb\xbf";
constexpr size_t kMinBase64Run = 60;

bool IsBinary(char c) { return absl::ascii_iscntrl(c) && !absl::ascii_isspace(c); }

// "MI" begins the base64 of a certificate, and "LS0tLS1" that of a PEM file, as in a Kubernetes secret.
bool HasEncodedCertificate(absl::string_view line) {
  for (const absl::string_view word : absl::StrSplit(line, absl::ByAnyChar(" \t\"'>"))) {
    if (word.size() >= kMinBase64Run && (absl::StartsWith(word, "MI") || absl::StartsWith(word, "LS0tLS1"))) {
      return true;
    }
  }
  return false;
}

std::optional<PemFault> FaultOfMarker(absl::string_view line) {
  if (absl::StrContains(line, "----------BEGIN")) {
    return PemFault{"lacks a line break before -----BEGIN", "end each file with a line break before you join them"};
  }
  if (absl::StrContains(line, "\\n")) {
    return PemFault{"has \\n in place of line breaks", "decode the JSON string, for example with jq -r"};
  }
  if (absl::ascii_isspace(line.front())) return PemFault{"has an indented PEM block", "remove the indentation"};
  if (absl::StartsWith(line, kByteOrderMark)) return PemFault{"has a byte order mark", "remove it"};
  absl::string_view label = line;
  if (!absl::ConsumePrefix(&label, "-----BEGIN ") || !absl::ConsumeSuffix(&label, "-----") ||
      absl::StrContains(label, "--")) {
    return PemFault{"has a damaged or incomplete certificate", "put -----BEGIN CERTIFICATE----- on a line of its own"};
  }
  if (label == "CERTIFICATE" || label == "X509 CERTIFICATE" || label == "TRUSTED CERTIFICATE" || label == "X509 CRL" ||
      absl::EndsWith(label, " KEY") || absl::EndsWith(label, " PARAMETERS") || absl::EndsWith(label, " REQUEST")) {
    return std::nullopt;
  }
  return PemFault{"has a PEM block that is not a certificate",
                  "remove it, or if it is PKCS#7, convert it with: openssl pkcs7 -print_certs -in FILE"};
}

std::optional<PemFault> FaultOfLine(absl::string_view line, bool in_block) {
  if (std::ranges::any_of(line, IsBinary)) {
    return PemFault{"has binary data",
                    "save it as ASCII, or if it is DER, convert it with: openssl x509 -inform der -in FILE"};
  }
  if (absl::StartsWith(absl::StripLeadingAsciiWhitespace(line), "#")) return std::nullopt;
  if (absl::StrContains(line, "-----BEGIN")) return FaultOfMarker(line);
  if (!in_block && HasEncodedCertificate(line)) {
    return PemFault{"has base64 outside a PEM block",
                    "put it between the BEGIN and END lines, or if it is an encoded file, decode it with base64 -d"};
  }
  return std::nullopt;
}

}  // namespace

std::optional<PemFault> FindPemFault(const std::string& text) {
  bool in_block = false;
  // OpenSSL skips a byte order mark only where it begins to read: at the start, and right after a block.
  bool read_begins = true;
  int number = 0;
  // Some tools end a text file with NUL or Ctrl-Z.
  const size_t size = text.find_last_not_of(std::string("\0\x1a", 2)) + 1;
  for (absl::string_view line : absl::StrSplit(absl::string_view(text).substr(0, size), '\n')) {
    ++number;
    if (read_begins) absl::ConsumePrefix(&line, kByteOrderMark);
    line = absl::StripTrailingAsciiWhitespace(line);
    if (std::optional<PemFault> fault = FaultOfLine(line, in_block)) {
      absl::StrAppend(&fault->problem, " in line ", number);
      return fault;
    }
    read_begins = absl::StartsWith(line, "-----END ");
    in_block = absl::StartsWith(line, "-----BEGIN ") || (in_block && !read_begins);
  }
  return std::nullopt;
}

}  // namespace troupe
