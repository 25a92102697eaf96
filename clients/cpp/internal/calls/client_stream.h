// One blocking stream from a node. One thread reads it, and any may write through its Sender. Each wait for the node
// has a deadline, which gRPC's blocking streams do not offer.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_STREAM_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_STREAM_H_

#include <google/protobuf/message.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/support/async_stream.h>

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <thread>

#include "absl/time/time.h"
#include "actor/base/mutex.h"

namespace troupe {

class ClientStream {
 public:
  using Proto = google::protobuf::Message;

  // The sending side of a bidirectional stream. It may outlive the stream, and does nothing once it is closed.
  class Sender {
   public:
    explicit Sender(ClientStream* stream) : stream_(stream) {}

    // A failure shows in a later Read.
    void Write(const Proto& request);
    void Close();
    std::stop_token closed() const { return closed_.get_token(); }

   private:
    Mutex mutex_;  // held during a write, because gRPC allows one at a time
    ClientStream* stream_ TROUPE_GUARDED_BY(mutex_);
    std::stop_source closed_;
  };

  struct Options {
    const char* method;
    absl::Duration max_silence;
    // For a bidirectional method. It is sent regularly, also while the caller is busy with a response.
    const Proto* heartbeat = nullptr;
    // The thread that sends the heartbeats calls this ten times a second. It must not block.
    std::function<void(Sender&)> on_tick = nullptr;
    // No other call shares the connection, so it is replaced after a break. A load balancer may then pick another node.
    bool own_connection = false;
    // While this is true, a wait goes on beyond its deadline. Any thread may call it.
    std::function<bool()> progresses = nullptr;
  };

  // Sends the request by the deadline of `context`, and then lifts that deadline. `context` must outlive this object.
  ClientStream(std::shared_ptr<grpc::Channel> channel, grpc::ClientContext& context, const Proto& request,
               Options options);

  // Returns false if the stream has ended, or the deadline has passed.
  bool Read(Proto& response, absl::Time deadline);
  // Must be called once. It cancels a server stream that is still open. On a bidirectional one, it reads the remaining
  // responses into `unwanted`, so that the node gets all requests. DEADLINE_EXCEEDED if any wait has timed out.
  grpc::Status Finish(Proto& unwanted);

  const std::shared_ptr<Sender>& sender() const { return sender_; }
  bool timed_out() const { return timed_out_; }

 private:
  // The tag of an operation. Its completion sets whether it has succeeded.
  using Step = std::optional<bool>;

  bool Await(Step& step, absl::Time deadline);
  // Returns whether the step has completed in time.
  bool Poll(Step& step, absl::Time until);
  void AwaitWrite(Step& step);
  void SendHeartbeats(const std::stop_token& stop);

  const Options options_;
  grpc::ClientContext& context_;
  const std::shared_ptr<Sender> sender_;
  grpc::CompletionQueue queue_;
  std::unique_ptr<grpc::ClientAsyncReaderWriter<Proto, Proto>> stream_;
  Mutex mutex_;  // also guards the pending steps
  CondVar polled_;
  bool polling_ TROUPE_GUARDED_BY(mutex_) = false;
  std::atomic<bool> has_read_ = false;  // since a write has last checked
  std::atomic<bool> ended_ = false;
  std::atomic<bool> timed_out_ = false;
  std::jthread heartbeats_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_STREAM_H_
