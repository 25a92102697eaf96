#include "kvstore/etcd/watch_output.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <string>

namespace troupe::etcd {
namespace {

// etcd's limit on a request, with its allowance for gRPC.
constexpr size_t kFragmentBytes = 2 << 20;
constexpr uint8_t kEventsTag = (etcdserverpb::WatchResponse::kEventsFieldNumber << 3) | 2;

}  // namespace

void SerializeWatchResponse(etcdserverpb::WatchResponse response, const EventWindow::Selection& selection,
                            bool may_fragment, std::vector<std::string>& messages) {
  auto event = selection.events.begin();
  do {
    auto end = event;
    size_t bytes = response.ByteSizeLong();
    for (; end != selection.events.end(); ++end) {
      const size_t with_next = bytes + EventWindow::kFramingBytes + end->size();
      if (may_fragment && end != event && with_next >= kFragmentBytes) break;
      bytes = with_next;
    }
    response.set_fragment(end != selection.events.end());
    std::string& message = messages.emplace_back();
    message.reserve(bytes + EventWindow::kFramingBytes);
    (void)response.AppendToString(&message);
    for (; event != end; ++event) {
      uint8_t framing[16] = {kEventsTag};
      const uint8_t* after = google::protobuf::io::CodedOutputStream::WriteVarint64ToArray(event->size(), framing + 1);
      message.append(reinterpret_cast<const char*>(framing), after - framing).append(*event);
    }
  } while (response.fragment());
}

bool WatchOutput::Reserve(size_t event_bytes) {
  const size_t needed = unread_ + event_bytes;
  return unread_ < kRoundBytes && (needed <= std::max(kUnreservedBytes, memory_.bytes()) || memory_.TryResize(needed));
}

void WatchOutput::Send(etcdserverpb::WatchResponse response, const EventWindow::Selection& selection,
                       bool may_fragment) {
  std::vector<std::string> messages;
  SerializeWatchResponse(std::move(response), selection, may_fragment, messages);
  for (const std::string& message : messages) {
    unread_ += message.size();
    sink_->Send(message);
  }
}

bool WatchOutput::EndRound() {
  const bool blocks = unread_ > kUnreservedBytes;
  memory_.TryResize(blocks ? std::min(unread_, memory_.bytes()) : 0);
  return blocks;
}

}  // namespace troupe::etcd
