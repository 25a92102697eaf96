// What keeps other web sites from acting through a user's browser, and the cookie of the console's login.
#ifndef TROUPE_SERVER_HTTP_BROWSER_RULES_H_
#define TROUPE_SERVER_HTTP_BROWSER_RULES_H_

#include <optional>
#include <string>
#include <string_view>

#include "server/http/http_server.h"

namespace troupe {

// Whether the Host header names loopback or the host in `address`. Any other name may be DNS rebinding.
bool NamesThisHost(const HttpRequest& request, const std::string& address);

// Whether the request has an Origin header that names another origin than the one that it was sent to.
bool IsCrossOrigin(const HttpRequest& request);

// Whether a request that writes may have been sent by a page of another origin. A browser adds cookies and client
// certificates to those too. Other clients send no Origin, which is accepted unless the request relies on the cookie.
bool MayBeCrossOriginWrite(const HttpRequest& request);

// The token in the Authorization header, or else in the login cookie, which counts only over TLS. Empty for none.
std::string TokenOf(const HttpRequest& request);
bool UsesLoginCookie(const HttpRequest& request);

// Values for Set-Cookie. There is none for a token that has characters which a cookie cannot hold.
std::optional<std::string> LoginCookie(std::string_view token);
std::string ExpiredLoginCookie();

// Adds the headers that forbid caching, framing, content sniffing and foreign scripts.
void AddSecurityHeaders(HttpAnswer& answer);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_BROWSER_RULES_H_
