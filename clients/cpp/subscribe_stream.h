// One blocking Subscribe stream, for use by one thread. It sends heartbeats while that thread is busy with a message,
// and gives each wait for the node a deadline, which gRPC's blocking streams do not have.
#ifndef TROUPE_CLIENTS_CPP_SUBSCRIBE_STREAM_H_
#define TROUPE_CLIENTS_CPP_SUBSCRIBE_STREAM_H_

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <stop_token>
#include <thread>

#include "absl/time/time.h"
#include "actor/base/mutex.h"
#include "troupe/messaging/v1/pubsub.grpc.pb.h"

namespace troupe {

class SubscribeStream {
 public:
  static constexpr absl::Duration kMaxSilence = absl::Seconds(10);

  // Sends `open`. The stream outlasts the deadline of `context`, which must outlive this object. Once `drain`
  // is stopped, a Read closes the sending side, and the node then ends the stream.
  SubscribeStream(const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext& context,
                  const messaging::v1::SubscribeRequest::Open& open, absl::Time deadline, std::stop_token drain);

  // Returns false if the stream has ended, or the deadline has passed.
  bool Read(messaging::v1::SubscribeResponse& response, absl::Time deadline);
  // A failure shows in a later Read.
  void Write(const messaging::v1::SubscribeRequest& request);
  // Waits until the node has ended the stream, and so has read all acknowledgements. It must be called once.
  grpc::Status Finish();

  // Whether the sending side is closed. This changes only within Read and Finish.
  bool closed() const { return closed_; }
  bool timed_out() const { return timed_out_; }

 private:
  void SetDeadline(absl::Time deadline) { deadline_ms_ = absl::ToUnixMillis(deadline); }
  void EnforceDeadline(const std::stop_token& stop);
  void SendHeartbeats(const std::stop_token& stop);
  bool Send(const messaging::v1::SubscribeRequest& request);
  void SetReading(bool reading);
  void CloseIfDraining();

  grpc::ClientContext& context_;
  const std::stop_token drain_;
  messaging::v1::PubSubService::Stub stub_;
  std::unique_ptr<grpc::ClientReaderWriter<messaging::v1::SubscribeRequest, messaging::v1::SubscribeResponse>> stream_;
  Mutex write_mutex_;  // gRPC allows one write at a time
  bool reading_ TROUPE_GUARDED_BY(write_mutex_) = false;
  std::atomic<bool> closed_ = false;
  std::atomic<int64_t> deadline_ms_;
  std::atomic<bool> timed_out_ = false;
  // Two threads, because a heartbeat can block too.
  std::jthread watchdog_;
  std::jthread heartbeats_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_SUBSCRIBE_STREAM_H_
