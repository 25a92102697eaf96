// One client's stream of calls: the logic of ActorService's Connect.
#ifndef TROUPE_CLUSTER_APP_CALL_STREAM_H_
#define TROUPE_CLUSTER_APP_CALL_STREAM_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "actor/base/mutex.h"
#include "actor/executor/end_of_turn.h"
#include "cluster/app/call_router.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe {

// Results that become ready together are sent together. Thread-safe; must be owned by a shared_ptr.
class CallStream final : public EndOfTurnHook, public std::enable_shared_from_this<CallStream> {
 public:
  static constexpr size_t kMaxCalls = 1024;
  static constexpr size_t kMaxBytes = 16 << 20;

  // The way back to the client. `send` and `finish` are called one at a time, and must not call into the stream.
  struct Sink {
    std::function<void(const actor::v1::ServerFrames&)> send;
    std::function<void(const absl::Status&)> finish;
    // Turns a frame's timeout_ms into a timeout.
    std::function<Duration(uint32_t)> timeout_of;
    // Runs a task after the work that the calling thread has at hand; false if this thread has no such moment.
    std::function<bool(std::function<void()>)> defer = [](const std::function<void()>&) { return false; };
    // Gives the error of a call to `actor` as this client may see it. If it is null, the client sees all.
    std::function<absl::Status(const std::string& actor, const absl::Status& error)> redact = nullptr;
  };

  CallStream(CallRouter& router, Sink sink) : router_(router), sink_(std::move(sink)) {}

  void Receive(actor::v1::ClientFrames frames);
  // Rejects further calls, and finishes the stream with `status` once those in flight have their results.
  void Close(absl::Status status);

  void EndOfTurn() override { Flush(); }

 private:
  void Begin(actor::v1::ClientFrame& frame);
  absl::Status Admit(size_t bytes);
  template <typename Response>
  Done<Response> ResultInto(uint64_t id, const std::string& actor, size_t bytes,
                            Response* (actor::v1::ServerFrame::*field)());
  void Queue(actor::v1::ServerFrame result) TROUPE_REQUIRES(mutex_);
  void Flush();
  void SendQueued() TROUPE_REQUIRES(mutex_);

  CallRouter& router_;
  const Sink sink_;

  Mutex mutex_;
  size_t calls_ TROUPE_GUARDED_BY(mutex_) = 0;
  size_t bytes_ TROUPE_GUARDED_BY(mutex_) = 0;
  actor::v1::ServerFrames queued_ TROUPE_GUARDED_BY(mutex_);
  size_t queued_bytes_ TROUPE_GUARDED_BY(mutex_) = 0;
  bool flush_scheduled_ TROUPE_GUARDED_BY(mutex_) = false;
  std::optional<absl::Status> closing_ TROUPE_GUARDED_BY(mutex_);
  bool finished_ TROUPE_GUARDED_BY(mutex_) = false;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_APP_CALL_STREAM_H_
