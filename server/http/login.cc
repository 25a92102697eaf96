#include "server/http/login.h"

#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "server/http/answers.h"
#include "server/http/browser_rules.h"

namespace troupe {

HttpAnswer WhoAmIAnswer(const Principal& principal, TlsMode mode) {
  return JsonAnswer(ToJson(DescribePrincipal(principal, mode)));
}

HttpAnswer LoginAnswer(AccessControl& access, const HttpRequest& request) {
  if (!request.peer.tls) return TextAnswer(403, "a login needs HTTPS, so that the token is not sent in plaintext");
  const std::string token(absl::StripAsciiWhitespace(request.body));
  if (token.empty()) return TextAnswer(400, "send a token as the body; troupe auth token create USER makes one");
  const absl::StatusOr<Principal> principal = access.Admit(kWhoAmIOperation, request.peer, token);
  if (!principal.ok()) return DenialAnswer(request, principal.status());
  const std::optional<std::string> cookie = LoginCookie(token);
  if (!cookie.has_value() || principal->proof != Principal::Proof::kToken) {
    return DenialAnswer(request, absl::UnauthenticatedError("this is not a token of this cluster"));
  }
  HttpAnswer answer = WhoAmIAnswer(*principal, access.mode());
  answer.headers["Set-Cookie"] = *cookie;
  return answer;
}

HttpAnswer LogoutAnswer() {
  HttpAnswer answer = TextAnswer(200, "logged out");
  answer.headers["Set-Cookie"] = ExpiredLoginCookie();
  return answer;
}

std::optional<HttpAnswer> RedirectDeniedBrowser(const HttpRequest& request, const absl::Status& denial) {
  if (!absl::StrContains(request.Header("accept"), "text/html")) return std::nullopt;
  // The console without the tables that the start page embeds.
  if (absl::IsPermissionDenied(denial)) return HttpAnswer{303, "", {{"Location", "/console/index.html"}}};
  if (!absl::IsUnauthenticated(denial)) return std::nullopt;
  if (!UsesLoginCookie(request)) return HttpAnswer{303, "", {{"Location", "/login"}}};
  // A stale cookie would take precedence over a client certificate.
  return HttpAnswer{303, "", {{"Location", "/login?ended"}, {"Set-Cookie", ExpiredLoginCookie()}}};
}

}  // namespace troupe
