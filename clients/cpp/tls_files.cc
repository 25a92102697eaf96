#include "clients/cpp/tls_files.h"

#include <openssl/err.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <tuple>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "support/pem.h"

namespace troupe {
namespace {

constexpr size_t kMaxTokenBytes = 4096;
constexpr char kTlsHandshakeFailed[] = "troupe/tls-handshake-failed";

absl::Status CheckToken(const std::string& token) {
  if (token.size() <= kMaxTokenBytes && std::ranges::all_of(token, absl::ascii_isgraph)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "the token is too long, or contains a space, a line break or a character outside printable ASCII; use it exactly "
      "as `troupe auth token create` printed it");
}

// Errors omit the path, which may be a token given by mistake.
absl::StatusOr<std::string> LoadToken(const ClientOptions& options) {
  if (options.token_file.empty()) {
    if (absl::Status valid = CheckToken(options.token); !valid.ok()) return valid;
    return options.token;
  }
  const absl::StatusOr<std::string> text = pem::ReadFile(options.token_file);
  if (text.ok()) return ParseToken(*text);
  return absl::InvalidArgumentError(absl::StrCat("cannot read the token file: ", text.status().message()));
}

absl::Status CertificateFileError(const char* what, const std::string& path, const absl::Status& cause) {
  return absl::InvalidArgumentError(
      absl::StrCat("the ", what, " file ", path, " ", cause.message(), "; ", pem::kCertificateRemedy));
}

absl::Status CheckIdentity(const ClientOptions& options, const TlsFiles& files) {
  const absl::StatusOr<std::vector<pem::Certificate>> chain = pem::ParseCertificates(files.certificate);
  if (!chain.ok()) return CertificateFileError("client certificate", options.tls_cert, chain.status());
  const pem::Key key = pem::ParseKey(files.key);
  if (key == nullptr) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the key file ", options.tls_key, " holds no unencrypted private key in PEM format; ", pem::kKeyRemedy));
  }
  if (X509_check_private_key(chain->front().get(), key.get()) == 1) return absl::OkStatus();
  ERR_clear_error();
  return absl::InvalidArgumentError(
      absl::StrCat("the key in ", options.tls_key, " does not belong to the certificate in ", options.tls_cert));
}

// More than any token, so that a larger file fails the check of the token.
constexpr std::streamsize kMaxTokenFileBytes = 8192;

// The file may be a pipe. Errors omit its path, which may be a token given by mistake.
absl::StatusOr<std::string> ReadTokenFile(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::string text(kMaxTokenFileBytes, '\0');
  file.read(text.data(), kMaxTokenFileBytes);
  if (!file.is_open() || file.bad()) {
    return absl::InvalidArgumentError(
        absl::StrCat("cannot read the token file: ", std::generic_category().message(errno),
                     "; --token-file and TROUPE_TOKEN_FILE take a path, and TROUPE_TOKEN the token itself"));
  }
  text.resize(static_cast<size_t>(file.gcount()));
  return ParseToken(text);
}

}  // namespace

absl::Status TlsHandshakeError(const std::string& message) {
  absl::Status status = absl::UnauthenticatedError(message);
  status.SetPayload(kTlsHandshakeFailed, absl::Cord());
  return status;
}

bool TlsHandshakeFailed(const absl::Status& status) { return status.GetPayload(kTlsHandshakeFailed).has_value(); }

bool UsesTls(const ClientOptions& options) {
  return !options.tls_ca.empty() || !options.tls_cert.empty() || !options.tls_key.empty() || !options.token.empty() ||
         !options.token_file.empty();
}

absl::StatusOr<std::string> ParseToken(const std::string& text) {
  std::string token(absl::StripAsciiWhitespace(absl::StripPrefix(text, "\xef\xbb\xbf")));
  if (token.empty())
    return absl::InvalidArgumentError("the token is empty; get one with: troupe auth token create USER");
  if (absl::Status valid = CheckToken(token); !valid.ok()) return valid;
  return token;
}

absl::Status CheckTraceparent(const std::string& traceparent) {
  if (traceparent.empty()) return absl::OkStatus();
  std::string shape = traceparent;
  std::ranges::replace_if(
      shape, [](char c) { return absl::ascii_isdigit(c) || (c >= 'a' && c <= 'f'); }, '0');
  if (shape == "00-00000000000000000000000000000000-0000000000000000-00") return absl::OkStatus();
  return absl::InvalidArgumentError(
      "the traceparent is malformed; it must be 00-TRACE_ID-SPAN_ID-FLAGS, with 32, 16 and 2 lower-case hex digits");
}

absl::StatusOr<TlsFiles> LoadTlsFiles(const ClientOptions& options) {
  if (absl::Status context = CheckTraceparent(options.traceparent); !context.ok()) return context;
  absl::StatusOr<std::string> token = LoadToken(options);
  if (!token.ok()) return token.status();
  if (options.tls_cert.empty() != options.tls_key.empty()) {
    return absl::InvalidArgumentError("a client certificate and its key go together; give both or neither");
  }
  TlsFiles files;
  files.token = *std::move(token);
  for (const auto& [what, path, text] : {std::tuple{"CA", &options.tls_ca, &files.ca},
                                         std::tuple{"client certificate", &options.tls_cert, &files.certificate},
                                         std::tuple{"key", &options.tls_key, &files.key}}) {
    if (path->empty()) continue;
    // The error below would repeat a key that was given in place of a path.
    if (absl::StrContains(*path, "-----BEGIN")) {
      return absl::InvalidArgumentError(absl::StrCat("give the path of the ", what, " file, not its content"));
    }
    absl::StatusOr<std::string> content = pem::ReadFile(*path);
    if (!content.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat("cannot read the ", what, " file ", *path, ": ", content.status().message()));
    }
    *text = *std::move(content);
  }
  if (!options.tls_ca.empty()) {
    const absl::Status valid = pem::ParseCertificates(files.ca).status();
    if (!valid.ok()) return CertificateFileError("CA", options.tls_ca, valid);
  }
  if (!options.tls_cert.empty()) {
    if (absl::Status identity = CheckIdentity(options, files); !identity.ok()) return identity;
  }
  return files;
}

absl::Status CheckClientOptions(const ClientOptions& options) { return LoadTlsFiles(options).status(); }

absl::StatusOr<ClientOptions> LoadCredentials(const Credentials& credentials) {
  ClientOptions options = {credentials.tls_ca, credentials.tls_cert, credentials.tls_key, credentials.token};
  if (options.tls_cert.empty() != options.tls_key.empty()) {
    return absl::InvalidArgumentError("--tls-cert and --tls-key go together; give both or neither");
  }
  if (!credentials.token_file.empty() || !credentials.token.empty()) {
    absl::StatusOr<std::string> token =
        credentials.token_file.empty() ? ParseToken(credentials.token) : ReadTokenFile(credentials.token_file);
    if (!token.ok()) return token.status();
    options.token = *std::move(token);
  }
  // A pipe can be read only once.
  if (std::error_code error; std::filesystem::is_regular_file(credentials.token_file, error)) {
    options.token_file = credentials.token_file;
  }
  if (absl::Status valid = CheckClientOptions(options); !valid.ok()) return valid;
  return options;
}

}  // namespace troupe
