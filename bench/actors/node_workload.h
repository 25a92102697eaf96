// What the workloads of troupe-bench-node share.
#ifndef TROUPE_BENCH_ACTORS_NODE_WORKLOAD_H_
#define TROUPE_BENCH_ACTORS_NODE_WORKLOAD_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bench/actors/remote.pb.h"
#include "troupe/node.h"

TROUPE_REPLY(troupe::remote_bench::Echo, troupe::remote_bench::Echo);

namespace troupe::remote_bench {

using SteadyClock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;

inline constexpr size_t kPayloadBytes = 100;
inline constexpr int kTimeoutSeconds = 30;

// Ends the process on an error. troupe-bench shows the end of stderr.
inline void Require(const absl::Status& status, const char* what) {
  if (status.ok()) return;
  std::cerr << what << ": " << status << "\n";
  std::_Exit(1);
}

// Starts a new line first, because the main thread may be printing the node's banner.
inline void PrintLine(const std::string& line) { std::cout << "\n" + line + "\n" << std::flush; }
inline void Print(const char* name, double value) { PrintLine(absl::StrCat(name, " ", value)); }

inline Seconds Since(SteadyClock::time_point begin) { return SteadyClock::now() - begin; }

template <typename M>
M WithPayload() {
  M message;
  message.set_payload(std::string(kPayloadBytes, 'x'));
  return message;
}

inline absl::Status CheckEcho(const absl::StatusOr<Echo>& reply, const Echo& request) {
  if (!reply.ok()) return reply.status();
  return reply->payload() == request.payload() ? absl::OkStatus() : absl::DataLossError("the reply differs");
}

// The reply is the number of asks.
struct AskFor {
  using Result = int64_t;
  Seconds length;
};

// Sends an M to the first `count` callers, and sums up the messages per second that they report. It blocks.
template <typename M, typename Caller>
double RateOf(const std::vector<Address<Caller>>& callers, int count, Seconds length) {
  const auto begin = SteadyClock::now();
  std::vector<Future<int64_t>> counts;
  counts.reserve(count);
  for (int i = 0; i < count; ++i) {
    counts.push_back(callers[i].Ask(M{length}, absl::Seconds(length.count() + kTimeoutSeconds)));
  }
  int64_t total = 0;
  for (Future<int64_t>& future : counts) {
    const absl::StatusOr<int64_t> messages = std::move(future).Wait();
    Require(messages.status(), "the workload failed");
    total += *messages;
  }
  return static_cast<double>(total) / Since(begin).count();
}

}  // namespace troupe::remote_bench

#endif  // TROUPE_BENCH_ACTORS_NODE_WORKLOAD_H_
