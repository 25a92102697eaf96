#include "clients/cpp/range_deletion.h"

namespace troupe {

absl::StatusOr<uint64_t> DeleteRangeInSteps(FailoverCalls& calls, std::string_view prefix,
                                            const DeleteRangeOptions& options, absl::Duration timeout) {
  kv::v1::DeleteRangeRequest request;
  request.set_prefix(prefix.data(), prefix.size());
  request.set_all_keys(options.all_keys);
  request.set_dry_run(options.dry_run);
  const FailoverCalls::Scope scope(calls);
  uint64_t deleted = 0;
  do {
    // The first step deletes nothing. An attempt that is given up spoils the count, so each gets plenty of time.
    const bool started = !request.token().empty();
    kv::v1::DeleteRangeResponse response;
    absl::Status status = calls.Call({.timeout = timeout,
                                      .cancel = scope.token(),
                                      .first_share = 0.5,
                                      .writes = started && !options.dry_run,
                                      .persistent = started},
                                     [&](Connection& connection, grpc::ClientContext* context) {
                                       return connection.kv.DeleteRange(context, request, &response);
                                     });
    if (!status.ok()) return status;
    deleted += response.deleted();
    request.set_token(response.next_token());
    const bool goes_on =
        options.on_progress == nullptr || options.on_progress({deleted, response.shards_done(), response.shards()});
    if (!goes_on && !request.token().empty()) return absl::CancelledError("cancelled");
  } while (!request.token().empty());
  return deleted;
}

}  // namespace troupe
