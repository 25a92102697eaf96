#include "server/http/watch_api.h"

#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "server/http/answers.h"
#include "server/http/rpc_route.h"
#include "server/http/watch_stream.h"
#include "support/text.h"
#include "troupe/kv/v1/coordination.pb.h"

namespace troupe {
namespace {

constexpr Duration kWatchCheckPeriod = absl::Milliseconds(500);

absl::Status CheckWatchParameter(const std::string& name, const std::string& value) {
  if (name == "key" || name == "prefix" || name == "cursor") return absl::OkStatus();
  if (name != "initial_state" && name != "keys_only") {
    return absl::InvalidArgumentError(
        absl::StrCat("unknown parameter ", Quoted(name, 64), "; use key, prefix, initial_state, keys_only or cursor"));
  }
  if (value == "true" || value == "false") return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(name, " must be true or false"));
}

kv::v1::WatchRequest WatchedKeys(const HttpRequest& request) {
  kv::v1::WatchRequest watch;
  watch.set_prefix(request.query.contains("prefix"));
  watch.set_key(request.Query(watch.prefix() ? "prefix" : "key"));
  return watch;
}

absl::StatusOr<kv::v1::WatchRequest> WatchRequestIn(const HttpRequest& request) {
  for (const auto& [name, value] : request.query) {
    if (absl::Status valid = CheckWatchParameter(name, value); !valid.ok()) return valid;
  }
  if (request.query.contains("key") == request.query.contains("prefix") || !request.repeated_parameters.empty()) {
    return absl::InvalidArgumentError("give either key or prefix, and each parameter once; ?prefix= watches all keys");
  }
  kv::v1::WatchRequest watch = WatchedKeys(request);
  watch.set_initial_state(request.Query("initial_state") == "true");
  watch.set_keys_only(request.Query("keys_only") == "true");
  // A browser reconnects to the same URL, and adds the newer cursor as a header.
  const std::string last_event = request.Header("last-event-id");
  watch.set_cursor(last_event.empty() ? request.Query("cursor") : last_event);
  return watch;
}

}  // namespace

absl::Status AuthorizeWatch(const FilterContext& context, const HttpRequest& request) {
  kv::v1::WatchRequest watch = WatchedKeys(request);
  return AuthorizeAs("/troupe.kv.v1.WatchService/Watch", context, watch);
}

void WatchApi::Answer(const HttpRequest& request, std::function<absl::Status()> check_access,
                      HttpServer::Respond respond) {
  absl::StatusOr<kv::v1::WatchRequest> watch = WatchRequestIn(request);
  // A watch makes shards record their history, so it costs something even if the page cannot read it.
  if (request.Header("sec-fetch-site") == "cross-site") {
    watch = absl::PermissionDeniedError("pages of other sites may not watch here");
  }
  if (watch.ok() && watches_.size() >= kMaxWatches) {
    watch = absl::ResourceExhaustedError(
        absl::StrCat("this node has ", kMaxWatches, " HTTP watches already; use another node, or gRPC"));
  }
  if (!watch.ok()) return RespondWith(respond, WatchRefusal(watch.status()));
  const auto stream = std::make_shared<HttpWatchStream>(loop_, std::move(respond));
  stream->Start(service_, *watch);
  watches_.push_back({stream, std::move(check_access)});
  if (!std::exchange(looking_, true)) Look();
}

void WatchApi::Look() {
  const Instant now = EventLoop::Now();
  for (const OpenWatch& watch : watches_) {
    if (watch.stream->ended()) continue;
    if (const absl::Status allowed = watch.check_access(); !allowed.ok()) watch.stream->End(allowed);
  }
  std::erase_if(watches_, [now](const OpenWatch& watch) { return watch.stream->DropIfGoneOrStalled(now); });
  count_ = watches_.size();
  looking_ = !watches_.empty();
  if (!looking_) return;
  loop_.PostAfter(kWatchCheckPeriod, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->Look();
  });
}

}  // namespace troupe
