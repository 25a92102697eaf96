#include "kvstore/etcd/watch_output.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <string>

namespace troupe::etcd {
namespace {

// etcd's limit on a request, with its allowance for gRPC.
constexpr size_t kFragmentBytes = 2 << 20;
constexpr uint8_t kEventsTag = (etcdserverpb::WatchResponse::kEventsFieldNumber << 3) | 2;

constexpr size_t kStalledSeconds = 3;
constexpr size_t kRoundSeconds = 10;
constexpr size_t kMinBytesPerSecond = 1 << 20;

}  // namespace

void WatchOutput::BeginRound(std::unique_ptr<ReplyMemory> reserved) {
  if (reserved != nullptr) memory_ = std::move(reserved);
  unread_ = sink_->unread_bytes();
  round_seconds_ = 0;
  stalled_seconds_ = 0;
}

bool WatchOutput::Reserve(size_t event_bytes) {
  const size_t needed = unread_ + event_bytes;
  return unread_ < kRoundBytes &&
         (needed <= std::max(kUnreservedBytes, memory_->bytes()) || memory_->TryResize(needed));
}

void WatchOutput::Send(etcdserverpb::WatchResponse response, const EventWindow::Selection& selection,
                       bool may_fragment) {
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
    std::string message;
    message.reserve(bytes + EventWindow::kFramingBytes);
    response.AppendToString(&message);
    for (; event != end; ++event) {
      uint8_t framing[16] = {kEventsTag};
      const uint8_t* after = google::protobuf::io::CodedOutputStream::WriteVarint64ToArray(event->size(), framing + 1);
      message.append(reinterpret_cast<const char*>(framing), after - framing).append(*event);
    }
    unread_ += message.size();
    sink_->Send(message);
  } while (response.fragment());
}

bool WatchOutput::EndRound() {
  const bool blocks = unread_ > kUnreservedBytes;
  memory_->TryResize(blocks ? std::min(unread_, memory_->bytes()) : 0);
  return blocks;
}

bool WatchOutput::TickAndCheckStalled() {
  const size_t before = std::exchange(unread_, sink_->unread_bytes());
  stalled_seconds_ = unread_ > 0 && unread_ >= before ? stalled_seconds_ + 1 : 0;
  ++round_seconds_;
  return stalled_seconds_ >= kStalledSeconds || round_seconds_ >= kRoundSeconds + memory_->bytes() / kMinBytesPerSecond;
}

}  // namespace troupe::etcd
