#include "server/http/watch_stream.h"

#include <cstddef>
#include <string>

#include "absl/strings/str_cat.h"
#include "server/http/answers.h"
#include "support/text.h"

namespace troupe {
namespace {

// Formatting more at once would delay the other requests on the loop, such as probes.
constexpr size_t kWatchPieceBytes = 16 << 10;

std::string WatchErrorJson(const absl::Status& reason) {
  return JsonObject()
      .Text("error", std::string(reason.message()))
      .Text("code", absl::StatusCodeToString(reason.code()))
      .ToString();
}

}  // namespace

HttpAnswer WatchRefusal(const absl::Status& reason) {
  HttpAnswer answer = JsonAnswer(WatchErrorJson(reason));
  answer.code = absl::IsOutOfRange(reason) ? 410 : HttpCodeOf(reason);
  if (answer.code == 429 || answer.code == 503) answer.headers["Retry-After"] = "1";
  return answer;
}

void HttpWatchStream::Start(WatchService& service, const kv::v1::WatchRequest& request) {
  const auto post = [&loop = loop_, weak = weak_from_this()](auto task) {
    if (weak.expired()) return;
    loop.Post([weak, task = std::move(task)]() mutable {
      if (const auto self = weak.lock()) task(*self);
    });
  };
  const auto take = [post](kv::v1::WatchResponse response, std::function<void()> next) {
    post([response = std::move(response), next = std::move(next)](HttpWatchStream& self) mutable {
      self.Take(std::move(response), std::move(next));
    });
  };
  const auto end = [post](const absl::Status& reason) { post([reason](HttpWatchStream& self) { self.End(reason); }); };
  watch_ = service.Watch(request, {.take = take, .end = end});
}

void HttpWatchStream::Take(kv::v1::WatchResponse response, std::function<void()> next) {
  if (ended_) return;
  if (respond_ != nullptr) {
    // The second header keeps nginx from buffering the events. The third lets a load balancer move a watch that
    // resumes.
    RespondWith(
        std::exchange(respond_, nullptr),
        {200, "", {{"Content-Type", "text/event-stream"}, {"X-Accel-Buffering", "no"}, {"Connection", "close"}}, out_});
  }
  response_ = std::move(response);
  events_sent_ = 0;
  next_ = std::move(next);
  SendPiece();
}

void HttpWatchStream::SendPiece() {
  std::string text;
  while (events_sent_ < response_.events_size() && text.size() < kWatchPieceBytes) {
    if (events_sent_ > 0) text += "\n";
    absl::StrAppend(&text, "event: change\ndata: ", ToJson(response_.events(events_sent_++)), "\n");
  }
  const bool complete = events_sent_ == response_.events_size();
  if (complete && response_.synced() && !std::exchange(synced_, true)) {
    absl::StrAppend(&text, events_sent_ > 0 ? "\n" : "", "event: synced\ndata: {}\n");
  }
  if (complete) absl::StrAppend(&text, "id: ", std::exchange(response_, {}).cursor(), "\n\n");
  if (!out_->Send(text)) return;
  take_by_ = EventLoop::Now() + HttpServer::kMaxTime;
  out_->WhenTaken([weak = weak_from_this(), complete] {
    const auto self = weak.lock();
    if (self == nullptr || self->ended_) return;
    self->take_by_ = Instant::Never();
    complete ? std::exchange(self->next_, nullptr)() : self->SendPiece();
  });
}

void HttpWatchStream::End(const absl::Status& reason) {
  if (std::exchange(ended_, true)) return;
  watch_ = nullptr;
  if (respond_ != nullptr) {
    out_->End();
    return RespondWith(std::exchange(respond_, nullptr), WatchRefusal(reason));
  }
  // An event of an unfinished response still lacks its closing line.
  const bool within_event = !response_.events().empty();
  out_->Send(absl::StrCat(within_event ? "\n" : "", "event: error\ndata: ", WatchErrorJson(reason), "\n\n"));
  out_->Finish();
  take_by_ = EventLoop::Now() + HttpServer::kMaxTime;
}

bool HttpWatchStream::DropIfGoneOrStalled(Instant now) {
  if (now >= take_by_) out_->End();
  return out_->gone();
}

}  // namespace troupe
