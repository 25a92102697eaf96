#include "server/http/live.h"

#include <google/protobuf/util/json_util.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/cluster/v1/cluster.pb.h"

namespace troupe {
namespace {

constexpr Duration kLook = absl::Milliseconds(250);
// A listener that has gone is noticed when something is sent to it.
constexpr Duration kSignOfLife = absl::Seconds(5);

// Sets `token` to where a page of events ends, and returns whether it has any.
bool ReadEventPage(const std::string& json, std::string& token) {
  cluster::v1::ListEventsResponse page;
  if (!google::protobuf::util::JsonStringToMessage(json, &page).ok()) return false;
  token = page.next_page_token();
  return !page.events().empty();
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
      if (answer.code != 200 || (topic.name == "events" && !ReadEventPage(answer.body, topic.token))) return;
      // JSON on one line, which ends the event's data.
      std::string event = absl::StrCat("event: ", topic.name, "\ndata: ", answer.body, "\n");
      if (event == topic.latest) return;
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
