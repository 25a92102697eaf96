#include "apps/cli/backup/restore_space.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "apps/cli/backup/periodic_thread.h"
#include "support/text.h"

namespace troupe {
namespace {

// A reservation expires after 30 s, so several renewals in a row may fail.
constexpr std::chrono::seconds kSpaceRenewalInterval{5};
constexpr absl::Duration kSpaceRenewalTimeout = absl::Seconds(2);
// The restore keeps writing between a refused renewal and the smaller request that follows it.
constexpr double kShareOfSpaceThatFits = 0.9;

uint64_t EstimateDiskBytes(const BackupManifest& manifest, uint64_t file_bytes) {
  uint64_t all = 0;
  for (const auto* files : {&manifest.buckets(), &manifest.actors().files(), &manifest.keyspaces().files()}) {
    for (const BackupFile& file : *files) all += file.bytes();
  }
  // The size on disk exceeds that of the files if it includes deleted rows that awaited compaction.
  if (manifest.stored_bytes() == 0 || manifest.stored_bytes() >= all) return file_bytes;
  const double compression = static_cast<double>(manifest.stored_bytes()) / static_cast<double>(all);
  return static_cast<uint64_t>(static_cast<double>(file_bytes) * compression);
}

std::string RestoreShortageText(const cluster::v1::ReserveSpaceResponse& response) {
  std::vector<std::string> nodes;
  for (const cluster::v1::SpaceWait& wait : response.space_waits()) {
    nodes.push_back(absl::StrCat(Harmless(wait.node()), " lacks ", SizeText(wait.missing_bytes()), " to hold ",
                                 SizeText(wait.needed_bytes()), " above its reserve"));
  }
  return absl::StrJoin(nodes, ", and ");
}

}  // namespace

absl::StatusOr<uint64_t> StoredBytesOfCluster(KvApi& api, absl::Duration timeout) {
  const absl::StatusOr<KvApi::ShardMapView> map = api.GetShardMap(timeout);
  if (!map.ok()) return map.status();
  uint64_t bytes = 0;
  for (const KvApi::ShardView& shard : map->shards) {
    bytes += shard.size_bytes - std::min(shard.history_bytes, shard.size_bytes);
  }
  return bytes;
}

// --replace frees the space of the keyspaces that it discards, which may be all that it needs.
RestoreSpace::RestoreSpace(CommandCall call, const BackupManifest& manifest, uint64_t file_bytes)
    : call_(call),
      needed_bytes_(EstimateDiskBytes(manifest, file_bytes)),
      may_refuse_(manifest.stored_bytes() != 0 && !call.invocation.Has("--skip-space-check") &&
                  !call.invocation.Has("--replace")) {}

RestoreSpace::~RestoreSpace() {
  if (!renewals_.joinable()) return;
  renewals_.request_stop();
  renewals_.join();
  Request(0, kSpaceRenewalTimeout).IgnoreError();  // it would also expire
}

absl::Status RestoreSpace::Reserve(Patience& patience) {
  if (needed_bytes_ == 0) return absl::OkStatus();
  // These flags write only what is missing, so the cluster's data counts as a part of the backup's.
  const bool resumes = call_.invocation.Has("--again") || call_.invocation.Has("--mix");
  std::string shortage;
  bool announced = false;
  const absl::Status status = patience.Try([&]() -> absl::Status {
    const absl::StatusOr<uint64_t> stored = StoredBytesOfCluster(call_.api, patience.left());
    if (!stored.ok()) return stored.status();
    other_bytes_ = resumes ? 0 : *stored;
    const auto response = Request(RemainingBytes(*stored), patience.left());
    if (!response.ok()) return response.status();
    shortage = RestoreShortageText(*response);
    if (shortage.empty() || !may_refuse_) return absl::OkStatus();
    // The line of progress appears only on a terminal.
    if (!std::exchange(announced, true)) call_.print.Note("waiting for disk space: " + shortage);
    return absl::ResourceExhaustedError(shortage);
  });
  if (patience.stopped()) return absl::CancelledError("interrupted");
  if (!shortage.empty() && may_refuse_) {
    return absl::AlreadyExistsError(absl::StrCat("the backup does not fit: ", shortage,
                                                 "; nothing was restored; free space there, enlarge the disk or add "
                                                 "nodes, or try anyway with --skip-space-check"));
  }
  if (!shortage.empty()) {
    call_.print.Note(absl::StrCat("note: the backup may not fit: ", shortage, "; restoring anyway"));
  } else if (status.ok()) {
    renewals_ = StartPeriodicThread(kSpaceRenewalInterval, [this](const std::stop_token&) { Renew(); });
  } else {
    call_.print.Note("note: restoring without reserving disk space: " + Harmless(std::string(status.message())));
  }
  return absl::OkStatus();
}

absl::StatusOr<cluster::v1::ReserveSpaceResponse> RestoreSpace::Request(uint64_t bytes, absl::Duration timeout) const {
  cluster::v1::ReserveSpaceRequest request;
  request.set_bytes(bytes);
  return call_.placement.ReserveSpace(request, timeout);
}

uint64_t RestoreSpace::RemainingBytes(uint64_t stored_bytes) const {
  const uint64_t restored = stored_bytes - std::min(other_bytes_, stored_bytes);
  return needed_bytes_ - std::min(restored, needed_bytes_);
}

// Errors are ignored, because the restore's own writes meet them too.
void RestoreSpace::Renew() const {
  const absl::StatusOr<uint64_t> stored = StoredBytesOfCluster(call_.api, kSpaceRenewalTimeout);
  if (!stored.ok()) return;
  const uint64_t remaining = RemainingBytes(*stored);
  const auto response = Request(remaining, kSpaceRenewalTimeout);
  if (!response.ok() || response->space_waits().empty()) return;
  // Logs and compactions take space for a while, and a refusal ends the whole reservation. So keep the part that fits.
  double fits = 1;
  for (const cluster::v1::SpaceWait& wait : response->space_waits()) {
    const auto needed = static_cast<double>(std::max<uint64_t>(wait.needed_bytes(), 1));
    fits = std::clamp(1 - static_cast<double>(wait.missing_bytes()) / needed, 0.0, fits);
  }
  Request(static_cast<uint64_t>(static_cast<double>(remaining) * fits * kShareOfSpaceThatFits), kSpaceRenewalTimeout)
      .IgnoreError();
}

}  // namespace troupe
