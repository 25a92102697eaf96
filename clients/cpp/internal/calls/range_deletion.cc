// Client::DeleteRange, which a node carries out in steps.
#include "clients/cpp/client.h"
#include "clients/cpp/internal/calls/retrying_calls.h"
#include "troupe/kv/v1/kv.grpc.pb.h"

namespace troupe {

absl::StatusOr<uint64_t> Client::DeleteRange(std::string_view prefix, const DeleteRangeOptions& options,
                                             absl::Duration timeout) {
  kv::v1::DeleteRangeRequest request;
  request.set_prefix(prefix.data(), prefix.size());
  request.set_all_keys(options.all_keys);
  request.set_dry_run(options.dry_run);
  const std::stop_token cancel = failover_->CancelToken();
  uint64_t deleted = 0;
  do {
    // The first step deletes nothing. An attempt that is given up spoils the count, so each gets plenty of time.
    const bool started = !request.token().empty();
    const auto response = failover_->Call(
        &kv::v1::KvService::Stub::DeleteRange, request,
        {.timeout = timeout, .first_share = 0.5, .writes = started && !options.dry_run, .persistent = started}, cancel);
    if (!response.ok()) return response.status();
    deleted += response->deleted();
    request.set_token(response->next_token());
    const bool goes_on =
        options.on_progress == nullptr || options.on_progress({deleted, response->shards_done(), response->shards()});
    if (!goes_on && !request.token().empty()) return absl::CancelledError("cancelled");
  } while (!request.token().empty());
  return deleted;
}

}  // namespace troupe
