#include "server/otlp/otlp_files.h"

#include <algorithm>
#include <array>
#include <cstddef>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "support/pem.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr size_t kMaxHeadersFileBytes = 8192;

absl::StatusOr<std::string> ReadOtlpFile(const char* flag, const std::string& path) {
  absl::StatusOr<std::string> text = pem::ReadFile(path);
  if (text.ok()) return text;
  return absl::InvalidArgumentError(absl::StrCat(flag, ": cannot read ", Quoted(path), ": ", text.status().message()));
}

// Returns null if the header may be sent. gRPC aborts the process on invalid metadata.
const char* HeaderError(const std::string& name, const std::string& value) {
  if (name.empty() || value.empty() ||
      name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") != std::string::npos) {
    return "is not \"name: value\", as in \"authorization: Bearer TOKEN\"";
  }
  constexpr std::array kReserved = {"connection", "content-length", "content-type", "host", "te", "user-agent"};
  if (name.starts_with("grpc-") || name.ends_with("-bin") || std::ranges::count(kReserved, name) > 0) {
    return "has a header name that gRPC reserves; remove the line";
  }
  return std::ranges::all_of(value, absl::ascii_isprint) ? nullptr : "has a value that is not printable ASCII";
}

absl::Status ParseHeaders(const std::string& text, OtlpFiles& files) {
  if (text.size() > kMaxHeadersFileBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("--otlp-headers-file: the file has more than ", kMaxHeadersFileBytes, " bytes"));
  }
  int number = 0;
  for (absl::string_view line : absl::StrSplit(text, '\n')) {
    ++number;
    line = absl::StripAsciiWhitespace(absl::StripPrefix(line, "\xef\xbb\xbf"));
    if (line.empty() || line.front() == '#') continue;
    std::pair<std::string, std::string> header = absl::StrSplit(line, absl::MaxSplits(':', 1));
    absl::AsciiStrToLower(&header.first);
    absl::StripAsciiWhitespace(&header.second);
    if (const char* error = HeaderError(header.first, header.second)) {
      return absl::InvalidArgumentError(absl::StrCat("--otlp-headers-file: line ", number, " ", error));
    }
    files.headers.push_back(std::move(header));
  }
  if (!files.headers.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError("--otlp-headers-file: the file has no \"name: value\" line");
}

}  // namespace

absl::StatusOr<OtlpFiles> LoadOtlpFiles(const OtlpSettings& settings) {
  OtlpFiles files;
  if (!settings.ca_file.empty()) {
    absl::StatusOr<std::string> ca = ReadOtlpFile("--otlp-ca", settings.ca_file);
    if (!ca.ok()) return ca.status();
    if (const absl::Status valid = pem::ParseCertificates(*ca).status(); !valid.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat("--otlp-ca: ", Quoted(settings.ca_file), " ", valid.message(), "; ", pem::kCertificateRemedy));
    }
    files.ca = *std::move(ca);
  }
  if (settings.headers_file.empty()) return files;
  const absl::StatusOr<std::string> headers = ReadOtlpFile("--otlp-headers-file", settings.headers_file);
  if (!headers.ok()) return headers.status();
  if (absl::Status parsed = ParseHeaders(*headers, files); !parsed.ok()) return parsed;
  return files;
}

}  // namespace troupe
