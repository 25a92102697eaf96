#include "apps/http/login.h"

#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "apps/http/answers.h"
#include "apps/http/browser_rules.h"
#include "apps/http/routes.h"
#include "troupe/auth/v1/auth.pb.h"

namespace troupe {

HttpAnswer WhoAmIAnswer(const Principal& principal) {
  auth::v1::WhoAmIResponse response;
  response.set_user(principal.user->name);
  response.set_authenticated_by(principal.proof == Principal::Proof::kToken         ? "token"
                                : principal.proof == Principal::Proof::kCertificate ? "certificate"
                                                                                    : "none");
  const Permissions& granted = principal.user->permissions;
  auth::v1::Permissions& shown = *response.mutable_permissions();
  shown.mutable_read()->Add(granted.read.begin(), granted.read.end());
  shown.mutable_write()->Add(granted.write.begin(), granted.write.end());
  shown.mutable_call()->Add(granted.call.begin(), granted.call.end());
  shown.set_monitor(granted.monitor);
  shown.set_admin(granted.admin);
  return JsonAnswer(ToJson(response));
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
  HttpAnswer answer = WhoAmIAnswer(*principal);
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
