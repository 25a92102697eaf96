// One attempt of a unary RPC that knows whether its request was sent.
//
// gRPC reports a refused connection and one that broke after the request with the same status. So the attempt opens the
// call as a stream, which is the same on the wire, and writes the request only once the headers are on a connection.
// It is not thread-safe.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_RPC_ATTEMPT_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_RPC_ATTEMPT_H_

#include <google/protobuf/message.h>
#include <grpcpp/alarm.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/support/async_stream.h>

#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"

namespace troupe {

class RpcAttempt {
 public:
  using Proto = google::protobuf::Message;

  struct Rpc {
    std::string method;
    std::unique_ptr<Proto> request;
    std::unique_ptr<Proto> response;
    absl::Time deadline;
  };
  // What the completion queue returns.
  struct Tag {
    RpcAttempt* attempt;
  };

  // Starts the attempt, which gives up if it has no connection at `connect_by`. `rpc` and `queue` must outlive it.
  RpcAttempt(const Rpc& rpc, std::shared_ptr<grpc::Channel> channel, absl::Time connect_by,
             grpc::CompletionQueue& queue);

  // Handles an event of the queue. Returns true when the attempt has finished; it must not be destroyed earlier.
  bool Advance(const Tag& tag, bool ok);
  void Cancel();

  // False if the server certainly has not received the request.
  bool sent() const { return sent_; }
  // DEADLINE_EXCEEDED also if there was no connection in time.
  absl::Status status() const;

 private:
  enum class Step { kStart, kWrite, kRead, kFinish, kDone };

  void NextStep(bool ok);

  const Rpc& rpc_;
  grpc::ClientContext context_;
  std::unique_ptr<grpc::ClientAsyncReaderWriter<Proto, Proto>> stream_;
  grpc::Alarm connect_alarm_;
  grpc::Status status_;
  Tag step_tag_{this};
  Tag alarm_tag_{this};
  Step step_ = Step::kStart;
  bool alarm_pending_ = true;
  bool connect_timed_out_ = false;
  bool cancelled_ = false;
  bool sent_ = false;
  bool has_response_ = false;
};

// Asks a node whether it is in contact with a majority.
RpcAttempt::Rpc MajorityCheck(absl::Time deadline);
bool SaysServing(const RpcAttempt::Rpc& check);

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_RPC_ATTEMPT_H_
