// One blocking stream from a node, for use by one thread. Each wait for the node has a deadline, which gRPC's blocking
// streams do not offer.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_STREAM_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_STREAM_H_

#include <google/protobuf/message.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/support/async_stream.h>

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

  struct Options {
    const char* method;
    absl::Duration max_silence;
    // For a bidirectional method. It is sent regularly, also while the caller is busy with a response.
    const Proto* heartbeat = nullptr;
    // Once this is stopped, a Read closes the sending side, and the node then ends the stream.
    std::stop_token drain = {};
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
  // A failure shows in a later Read.
  void Write(const Proto& request);
  // Must be called once. It cancels a server stream that is still open. On a bidirectional one, it reads the remaining
  // responses into `unwanted`, so that the node gets all requests. DEADLINE_EXCEEDED if any wait has timed out.
  grpc::Status Finish(Proto& unwanted);

  // Whether the sending side is closed. This changes only within Read and Finish.
  bool closed() const { return closed_; }
  bool timed_out() const { return timed_out_; }

 private:
  // The tag of an operation. Its completion sets whether it has succeeded.
  using Step = std::optional<bool>;

  bool Await(Step& step, absl::Time deadline, bool keep_alive = false) TROUPE_REQUIRES(mutex_);
  void Send(const Proto& request) TROUPE_REQUIRES(mutex_);
  void SendHeartbeatIfDue() TROUPE_REQUIRES(mutex_);
  void CloseSendingSide() TROUPE_REQUIRES(mutex_);

  const Options options_;
  grpc::ClientContext& context_;
  Mutex mutex_;  // held while an operation is pending, so that one thread at a time polls the queue
  grpc::CompletionQueue queue_;
  std::unique_ptr<grpc::ClientAsyncReaderWriter<Proto, Proto>> stream_;
  absl::Time last_heartbeat_;
  bool closed_ = false;
  bool ended_ = false;
  bool timed_out_ = false;  // read it only after Finish
  std::jthread heartbeats_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_STREAM_H_
