#include "apps/http/door.h"

#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/synchronization/notification.h"
#include "apps/console/files.h"
#include "apps/http/answers.h"
#include "apps/http/cluster_api.h"
#include "apps/http/key_api.h"
#include "apps/http/metrics.h"
#include "apps/http/start_page.h"

namespace troupe {
namespace {

constexpr char kFiles[] = "/console/";
// The page may load nothing from elsewhere, be shown inside no other, and run no script but its own files.
constexpr char kPolicy[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
    "form-action 'none'; frame-ancestors 'none'";

std::string HostWithoutPort(const std::string& host_port) {
  const size_t colon = host_port.rfind(':');
  // In [::1] the last colon is not before a port.
  const bool has_port =
      colon != std::string::npos && host_port.find_first_not_of("0123456789", colon + 1) == std::string::npos;
  return has_port ? host_port.substr(0, colon) : host_port;
}

void AnswerFile(const std::string& name, const HttpServer::Respond& respond) {
  for (const ConsoleFile& file : ConsoleFiles()) {
    if (file.name != name) continue;
    return respond([&file] {
      return HttpAnswer{200, std::string(file.text), {{"Content-Type", std::string(file.type)}}};
    });
  }
  respond([] { return TextAnswer(404, "there is no such file"); });
}

}  // namespace

absl::StatusOr<std::unique_ptr<Door>> Door::Open(const std::string& host_port) {
  absl::StatusOr<std::unique_ptr<HttpServer>> server = HttpServer::Listen(host_port);
  if (!server.ok()) return server.status();
  std::unique_ptr<Door> door(new Door(*std::move(server)));
  door->server_->Serve([door = door.get()](HttpRequest request, const HttpServer::Respond& respond) {
    door->Answer(std::move(request), respond);
  });
  return door;
}

void Door::Serve(const NodeParts& parts) {
  absl::Notification served;
  server_->loop().Post([this, &parts, &served] {
    parts_.emplace(parts);
    not_ready_.clear();
    live_ = std::make_shared<Live>(server_->loop(), [this](const HttpRequest& request, HttpServer::Respond respond) {
      Route(request, std::move(respond));
    });
    served.Notify();
  });
  served.WaitForNotification();
}

void Door::Close() {
  server_->loop().Post([this] {
    live_ = nullptr;
    parts_.reset();
  });
  server_->Stop();
}

void Door::SayNotReady(std::string why) {
  server_->loop().Post([this, why = std::move(why)]() mutable { not_ready_ = std::move(why); });
}

std::optional<HttpAnswer> Door::Objection(const HttpRequest& request) const {
  const std::string host = absl::AsciiStrToLower(request.Header("host"));
  const std::string origin = absl::AsciiStrToLower(request.Header("origin"));
  const std::set<std::string> ours = {HostWithoutPort(absl::AsciiStrToLower(address())), "localhost", "127.0.0.1",
                                      "[::1]"};
  if (!ours.contains(HostWithoutPort(host))) {
    return TextAnswer(403, "this node answers only requests to localhost, so that no web site can read from it");
  }
  if (!request.Reads() && !origin.empty() && origin != "http://" + host) {
    return TextAnswer(403, "pages of other sites may not write here");
  }
  const bool writes = request.method == "PUT" || request.method == "DELETE";
  const bool is_key = absl::StartsWith(request.path, kKeyPath) && !KeyIn(request).empty();
  if (request.Reads() || (writes && is_key)) return std::nullopt;
  HttpAnswer answer =
      TextAnswer(405, is_key ? "a key is read by GET, written by PUT and removed by DELETE" : "this can only be read");
  answer.headers["Allow"] = is_key ? "GET, HEAD, PUT, DELETE" : "GET, HEAD";
  return answer;
}

void Door::Answer(HttpRequest request, const HttpServer::Respond& respond) {
  const HttpServer::Respond hardened = [respond](std::function<HttpAnswer()> make) {
    respond([make = std::move(make)] {
      HttpAnswer answer = make();
      answer.headers.insert({{"Cache-Control", "no-store"},
                             {"Content-Security-Policy", kPolicy},
                             {"Cross-Origin-Resource-Policy", "same-origin"},
                             {"Referrer-Policy", "no-referrer"},
                             {"X-Content-Type-Options", "nosniff"}});
      return answer;
    });
  };
  if (const std::optional<HttpAnswer> refused = Objection(request)) {
    return hardened([refused = *refused] { return refused; });
  }
  Route(request, hardened);
}

void Door::Route(const HttpRequest& request, HttpServer::Respond respond) {
  const std::string& path = request.path;
  if (path == "/livez") return respond([] { return TextAnswer(200, "ok"); });
  if (path == "/readyz") {
    return respond([this, verbose = request.query.contains("verbose")] { return Ready(verbose); });
  }
  if (absl::StartsWith(path, kFiles)) return AnswerFile(path.substr(sizeof kFiles - 1), respond);
  if (!parts_.has_value()) return respond([this] { return TextAnswer(503, not_ready_); });
  if (path == "/") return AnswerStartPage(parts_->node.cluster_service(), std::move(respond));
  if (path == "/metrics") return AnswerMetrics(*parts_, std::move(respond));
  if (path == absl::StrCat(kApiPath, "stream")) return respond([this] { return live_->Join(); });
  if (absl::StartsWith(path, kApiPath)) return AnswerAboutCluster(parts_->node, request, std::move(respond));
  if (absl::StartsWith(path, kKeyPath)) return AnswerAboutKey(parts_->node.kv(), request, std::move(respond));
  respond([] {
    return TextAnswer(404,
                      "there is nothing here; there are: / (the console), /livez, /readyz, /metrics, /api/v1/status, "
                      "/v1/kv/KEY");
  });
}

HttpAnswer Door::Ready(bool verbose) const {
  const bool serves = parts_.has_value() && parts_->node.health().store_serves();
  const std::pair<const char*, std::string> checks[] = {
      {"running", not_ready_}, {"shards", serves ? "" : "no shard can be read and written through this node"}};
  std::string text;
  bool ready = true;
  for (const auto& [name, why_not] : checks) {
    ready &= why_not.empty();
    if (!verbose && why_not.empty()) continue;
    absl::StrAppend(&text, why_not.empty() ? "[+]" : "[-]", name, why_not.empty() ? " ok" : " failed: ", why_not, "\n");
  }
  return TextAnswer(ready ? 200 : 503, text + (ready ? "ready" : "not ready"));
}

}  // namespace troupe
