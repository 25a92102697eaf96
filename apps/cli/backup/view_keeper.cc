#include "apps/cli/backup/view_keeper.h"

#include <chrono>
#include <cstddef>

#include "absl/time/time.h"
#include "apps/cli/backup/backup_parallel.h"
#include "apps/cli/backup/periodic_thread.h"

namespace troupe {
namespace {

// A view expires after 60 s without a read, and after 20 s on a full disk.
constexpr std::chrono::seconds kViewRenewal{5};
// A node that hangs must not delay the renewals at the others for long.
constexpr absl::Duration kRenewalTimeout = absl::Seconds(2);

}  // namespace

ViewKeeper::ViewKeeper(BackupApi& api, const std::vector<BackupApi::HeldShard>& views)
    : api_(api), continuous_(views.front().continuous), moments_(views.size()) {
  for (size_t shard = 0; shard < views.size(); ++shard) moments_[shard] = views[shard].moment;
  thread_ = StartPeriodicThread(kViewRenewal, [this](const std::stop_token& stop) { Renew(stop); });
}

void ViewKeeper::Renew(const std::stop_token& stop) {
  CallInParallel(moments_.size(), [&](size_t shard) {
    const BackupApi::SystemQuery query{.shard = static_cast<uint32_t>(shard),
                                       .moment = moments_[shard],
                                       .renew_only = true,
                                       .continuous = continuous_};
    if (query.moment != 0 && !stop.stop_requested()) api_.ReadSystemRows(query, kRenewalTimeout).IgnoreError();
    return absl::OkStatus();
  }).IgnoreError();
}

}  // namespace troupe
