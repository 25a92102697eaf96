#include "server/http/live.h"

#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

constexpr Duration kLook = absl::Milliseconds(250);
// A listener that has gone is noticed when something is sent to it.
constexpr Duration kSignOfLife = absl::Seconds(5);

// The token for the next page in an answer of ours.
std::string TokenIn(const std::string& json) {
  constexpr absl::string_view kField = "\"next_page_token\":\"";
  const size_t found = json.find(kField.data());
  if (found == std::string::npos) return "";
  const size_t begin = found + kField.size();
  return json.substr(begin, json.find('"', begin) - begin);
}

}  // namespace

HttpAnswer Live::Join(std::function<bool()> admitted) {
  const auto listener = std::make_shared<HttpStream>();
  for (const Topic& topic : topics_) listener->Send(topic.latest);
  listeners_.push_back({listener, std::move(admitted)});
  if (!std::exchange(looking_, true)) Look();
  return {200, "", {{"Content-Type", "text/event-stream"}}, listener};
}

void Live::Look() {
  const Instant now = EventLoop::Now();
  std::erase_if(listeners_, [](const Listener& listener) {
    if (listener.admitted()) return false;
    listener.stream->End();
    return true;
  });
  if (now - sent_ > kSignOfLife) Send(":\n\n");
  looking_ = !listeners_.empty();
  if (!looking_) {
    // Whoever comes later should not see what was true a while ago.
    for (Topic& topic : topics_) topic.latest = topic.token = "";
    return;
  }
  for (Topic& topic : topics_) {
    if (topic.asking || now < topic.next) continue;
    topic.next = now + topic.period;
    Ask(topic);
  }
  loop_.PostAfter(kLook, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->Look();
  });
}

void Live::Ask(Topic& topic) {
  topic.asking = true;
  HttpRequest request{.method = "GET", .path = absl::StrCat("/api/v1/", topic.name)};
  if (!topic.token.empty()) request.query["page_token"] = topic.token;
  ask_(std::move(request), [weak = weak_from_this(), &topic](std::function<HttpAnswer()> make) {
    const std::shared_ptr<Live> self = weak.lock();
    if (self == nullptr) return;
    self->loop_.Post([self, &topic, make = std::move(make)] {
      topic.asking = false;
      const HttpAnswer answer = make();
      if (answer.code == 200 && topic.name == "events") topic.token = TokenIn(answer.body);
      // JSON on one line, which ends the event's data.
      std::string event = absl::StrCat("event: ", topic.name, "\ndata: ", answer.body, "\n");
      const bool empty = absl::StartsWith(answer.body, "{\"events\":[]");
      if (answer.code != 200 || empty || event == topic.latest) return;
      topic.latest = std::move(event);
      self->Send(topic.latest);
    });
  });
}

void Live::Send(const std::string& event) {
  sent_ = EventLoop::Now();
  std::erase_if(listeners_, [&](const auto& listener) { return !listener.stream->Send(event); });
}

}  // namespace troupe
