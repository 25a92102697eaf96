// Reads a server stream with a timeout for each message, which gRPC's blocking reader does not have.
#ifndef TROUPE_CLIENTS_CPP_STREAM_READER_H_
#define TROUPE_CLIENTS_CPP_STREAM_READER_H_

#include <grpcpp/grpcpp.h>

#include <chrono>

#include "absl/time/clock.h"
#include "absl/time/time.h"

namespace troupe {

// Reads the stream that `start(queue)` opens until it ends, or until `take(response)` returns false, which gives OK.
// The first message must come within `first_timeout`, and each later one within `timeout` after `take` has returned.
template <typename Response, typename Start, typename Take>
grpc::Status ReadStream(grpc::ClientContext& context, absl::Duration first_timeout, absl::Duration timeout,
                        const Start& start, const Take& take) {
  context.set_deadline(std::chrono::system_clock::time_point::max());
  grpc::CompletionQueue steps;
  absl::Time deadline = absl::Now() + first_timeout;
  bool late = false;
  // Waits for the step that was begun last, and returns whether it has succeeded.
  const auto await = [&] {
    void* tag = nullptr;
    bool ok = false;
    if (steps.AsyncNext(&tag, &ok, absl::ToChronoTime(deadline)) == grpc::CompletionQueue::TIMEOUT) {
      late = true;
      context.TryCancel();
      steps.Next(&tag, &ok);
    }
    return ok;
  };
  const auto reader = start(&steps);
  Response response;
  bool taken = false;  // all that was wanted
  for (bool goes_on = await(); goes_on;) {
    reader->Read(&response, nullptr);
    if (!await()) break;
    goes_on = take(response);
    deadline = absl::Now() + timeout;
    if (goes_on) continue;
    taken = true;
    context.TryCancel();
  }
  grpc::Status status;
  reader->Finish(&status, nullptr);
  await();
  steps.Shutdown();
  while (await()) continue;
  if (taken) return grpc::Status::OK;
  return late ? grpc::Status(grpc::StatusCode::DEADLINE_EXCEEDED, "Deadline Exceeded") : status;
}

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_STREAM_READER_H_
