// One ActorService.Connect stream to each node, driven from the caller's thread.
#ifndef TROUPE_BENCH_LOAD_ACTOR_STREAMS_H_
#define TROUPE_BENCH_LOAD_ACTOR_STREAMS_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "clients/cpp/client_options.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe::bench {

class ActorStreams {
 public:
  // Both run inside Poll, and may call Add. A stream that has ended delivers no more results.
  using OnResult = std::function<void(const actor::v1::ServerFrame&)>;
  using OnEnd = std::function<void(size_t node, const absl::Status&)>;

  // `options` must have passed CheckClientOptions.
  ActorStreams(std::vector<std::string> addresses, const ClientOptions& options, OnResult on_result, OnEnd on_end);
  ~ActorStreams();

  // An empty frame, which the next Poll sends. Connects if the node has no stream.
  actor::v1::ClientFrame& Add(size_t node);
  void Cancel(size_t node);
  // Returns whether anything happened. gRPC rounds the timeout up to whole milliseconds.
  bool Poll(absl::Duration timeout);

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_LOAD_ACTOR_STREAMS_H_
