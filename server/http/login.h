// The console's login. A node keeps no sessions: the cookie holds the token, which is checked with every request, so a
// revocation ends the login.
#ifndef TROUPE_SERVER_HTTP_LOGIN_H_
#define TROUPE_SERVER_HTTP_LOGIN_H_

#include <optional>

#include "server/access/access_control.h"
#include "server/http/http_server.h"

namespace troupe {

inline constexpr GuardedOperation kWhoAmIOperation{"GET /api/v1/whoami", allow::kUser};

// The JSON of troupe.auth.v1.WhoAmIResponse.
HttpAnswer WhoAmIAnswer(const Principal& principal, TlsMode mode);
// The request's body is the token. Sets the cookie, and answers as WhoAmIAnswer does.
HttpAnswer LoginAnswer(AccessControl& access, const HttpRequest& request);
HttpAnswer LogoutAnswer();

// Where to send a browser that was denied the start page: to the login, or to the views that it may use. Nothing for
// other clients, and for other errors.
std::optional<HttpAnswer> RedirectDeniedBrowser(const HttpRequest& request, const absl::Status& denial);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_LOGIN_H_
