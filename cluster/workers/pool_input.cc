#include "cluster/workers/pool_input.h"

#include <cstddef>
#include <string>

#include "absl/strings/str_cat.h"
#include "actor/patterns/topic_pattern.h"
#include "cluster/app/call_error.h"
#include "cluster/remote/wire_format.h"
#include "cluster/workers/pool_limits.h"

namespace troupe::workers {
namespace {

absl::Status ValidatePoolName(const std::string& pool) {
  absl::Status valid = ValidateTopic(pool);
  if (valid.ok()) return valid;
  return Undelivered(CallError::MALFORMED, absl::StrCat("invalid pool name ", QuotedExcerpt(pool),
                                                        "; a pool is named like a topic: ", valid.message()));
}

absl::Status OverLimit(const char* what, size_t size, size_t limit, const char* remedy) {
  return Undelivered(CallError::TOO_LARGE,
                     absl::StrCat(what, " is ", size, ", and the limit is ", limit, "; ", remedy));
}

}  // namespace

absl::Status ValidateSubmit(const api::SubmitRequest& request) {
  if (absl::Status name = ValidatePoolName(request.pool()); !name.ok()) return name;
  if (request.tasks_size() > kMaxSubmitTasks) {
    return OverLimit("the number of tasks", request.tasks_size(), kMaxSubmitTasks, "split the request");
  }
  size_t bytes = 0;
  for (const api::PoolTask& task : request.tasks()) {
    if (task.data().size() > kMaxTaskBytes) {
      return OverLimit("a task's size in bytes", task.data().size(), kMaxTaskBytes, "pass a reference to the data");
    }
    if (task.id().size() > kMaxLabelBytes) {
      return OverLimit("a task ID's size in bytes", task.id().size(), kMaxLabelBytes, "shorten it");
    }
    bytes += task.data().size();
  }
  if (bytes <= kMaxSubmitBytes) return absl::OkStatus();
  return OverLimit("the tasks' total size in bytes", bytes, kMaxSubmitBytes, "split the request");
}

absl::Status ValidateWorker(const api::WorkRequest::Open& open) {
  if (open.size() > kMaxWorkerSize) {
    return OverLimit("the worker's size", open.size(), kMaxWorkerSize, "open several workers");
  }
  if (open.client().size() > kMaxLabelBytes) {
    return OverLimit("the client name's size in bytes", open.client().size(), kMaxLabelBytes, "shorten it");
  }
  return ValidatePoolName(open.pool());
}

api::TaskResult BoundedResult(api::TaskResult result) {
  if (result.data().size() > kMaxTaskBytes) {
    return FailedResult(absl::OutOfRangeError(absl::StrCat("the task ran, but its result exceeds ", kMaxTaskBytes,
                                                           " bytes; return a reference to the data")));
  }
  result.DiscardUnknownFields();
  // absl::Status maps an invalid code to UNKNOWN.
  result.set_code(static_cast<int>(absl::Status(static_cast<absl::StatusCode>(result.code()), "").code()));
  const auto shorten = [](std::string& text) {
    if (text.size() > kMaxTaskErrorBytes) text = std::string(Utf8Prefix(text, kMaxTaskErrorBytes)) + "...";
  };
  shorten(*result.mutable_error());
  if (result.has_public_error()) shorten(*result.mutable_public_error());
  return result;
}

api::TaskResult FailedResult(const absl::Status& error) {
  api::TaskResult result;
  result.set_code(static_cast<int>(error.code()));
  result.set_error(std::string(error.message()));
  return result;
}

}  // namespace troupe::workers
