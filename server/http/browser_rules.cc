#include "server/http/browser_rules.h"

#include <algorithm>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "server/access/access_control.h"

namespace troupe {
namespace {

// With the __Host- prefix, a browser takes the cookie only over HTTPS and from this very host.
constexpr char kCookiePrefix[] = "__Host-troupe-token=";
constexpr char kCookieAttributes[] = "; Path=/; Secure; HttpOnly; SameSite=Strict";
// The page may load nothing from elsewhere, be shown inside no other, and run no script but its own files.
constexpr char kContentSecurityPolicy[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
    "form-action 'none'; frame-ancestors 'none'";

std::string HostWithoutPort(const std::string& host_port) {
  const size_t colon = host_port.rfind(':');
  // In [::1] the last colon is not before a port.
  const bool has_port =
      colon != std::string::npos && host_port.find_first_not_of("0123456789", colon + 1) == std::string::npos;
  return absl::AsciiStrToLower(has_port ? host_port.substr(0, colon) : host_port);
}

std::string TokenInCookie(const HttpRequest& request) {
  if (!request.peer.tls) return "";
  const std::string header = request.Header("cookie");
  for (absl::string_view cookie : absl::StrSplit(header, ';')) {
    cookie = absl::StripAsciiWhitespace(cookie);
    if (absl::ConsumePrefix(&cookie, kCookiePrefix)) return std::string(cookie);
  }
  return "";
}

}  // namespace

bool NamesThisHost(const HttpRequest& request, const std::string& address) {
  const std::set<std::string> ours = {HostWithoutPort(address), "localhost", "127.0.0.1", "[::1]"};
  return ours.contains(HostWithoutPort(request.Header("host")));
}

bool IsCrossOrigin(const HttpRequest& request) {
  const std::string origin = request.Header("origin");
  if (origin.empty()) return false;
  const std::string ours = absl::StrCat(request.peer.tls ? "https://" : "http://", request.Header("host"));
  return absl::AsciiStrToLower(origin) != absl::AsciiStrToLower(ours);
}

bool MayBeCrossOriginWrite(const HttpRequest& request) {
  if (request.Reads()) return false;
  return request.Header("origin").empty() ? UsesLoginCookie(request) : IsCrossOrigin(request);
}

std::string TokenOf(const HttpRequest& request) {
  const std::string authorization = request.Header("authorization");
  return authorization.empty() ? TokenInCookie(request) : std::string(BearerToken(authorization));
}

bool UsesLoginCookie(const HttpRequest& request) {
  return request.Header("authorization").empty() && !TokenInCookie(request).empty();
}

std::optional<std::string> LoginCookie(std::string_view token) {
  // RFC 6265, section 4.1.1.
  const auto allowed = [](char c) { return c > ' ' && c <= '~' && c != '"' && c != ',' && c != ';' && c != '\\'; };
  if (token.empty() || !std::ranges::all_of(token, allowed)) return std::nullopt;
  return absl::StrCat(kCookiePrefix, std::string(token), kCookieAttributes);
}

std::string ExpiredLoginCookie() { return absl::StrCat(kCookiePrefix, kCookieAttributes, "; Max-Age=0"); }

void AddSecurityHeaders(HttpAnswer& answer) {
  answer.headers.insert({{"Cache-Control", "no-store"},
                         {"Content-Security-Policy", kContentSecurityPolicy},
                         {"Cross-Origin-Resource-Policy", "same-origin"},
                         {"Referrer-Policy", "no-referrer"},
                         {"X-Content-Type-Options", "nosniff"}});
}

}  // namespace troupe
