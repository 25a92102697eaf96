// A client's session with one node, as gRPC's completion queue drives it. Its user (sessions.h) guards it by a lock.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_NODE_STREAM_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_NODE_STREAM_H_

#include <grpcpp/grpcpp.h>

#include <array>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "clients/cpp/internal/calls/grpc_status.h"
#include "troupe/kv/v1/kv.grpc.pb.h"

namespace troupe {

// Whether a node could not check the caller, because it lacks the current users and roles. Another node may have them.
bool IsPolicyUnavailable(const absl::Status& status);

class NodeStream {
 public:
  // Begins to connect. `queue` must outlive the stream.
  NodeStream(std::shared_ptr<grpc::Channel> channel, grpc::CompletionQueue& queue);

  enum class Event {
    kNone,
    kOpen,     // messages may be written
    kMessage,  // message() is there; ReadNext goes on
    kWritten,  // the next message may be written
    kEnded     // status() says why; the stream must be destroyed, and not before
  };
  // What a tag of the queue is about.
  struct Tag {
    NodeStream* stream;
    int step;
  };
  Event Take(const Tag& tag, bool ok);

  // One message at a time.
  void Write(const kv::v1::SessionRequest& request);
  kv::v1::SessionResponse& message() { return message_; }
  void ReadNext();
  void Cancel() { context_.TryCancel(); }
  absl::Status status() const { return ToAbsl(status_); }
  bool has_received() const { return has_received_; }
  const std::shared_ptr<grpc::Channel>& channel() const { return channel_; }

 private:
  enum Step { kStart, kRead, kWrite, kFinish, kSteps };

  // The tag under which the queue tells of the step.
  void* Begin(Step step);

  const std::shared_ptr<grpc::Channel> channel_;
  kv::v1::KvService::Stub stub_;
  grpc::ClientContext context_;
  std::unique_ptr<grpc::ClientAsyncReaderWriter<kv::v1::SessionRequest, kv::v1::SessionResponse>> stream_;
  kv::v1::SessionResponse message_;
  grpc::Status status_;
  std::array<Tag, kSteps> tags_;
  int steps_under_way_ = 0;
  bool finishing_ = false;
  bool has_received_ = false;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_NODE_STREAM_H_
