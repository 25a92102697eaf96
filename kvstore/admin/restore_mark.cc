#include "kvstore/admin/restore_mark.h"

#include <cstddef>
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/service/system_rows.h"
#include "kvstore/store/raise_revision.h"

namespace troupe {
namespace {

constexpr size_t kMaxRestoreDescriptionBytes = 256;

absl::Status CheckMarkRequest(const kv::v1::TrackActorRestoreRequest& request) {
  if (!request.has_restore()) return absl::OkStatus();
  if (request.restore().id() == 0 || request.restore().description().size() > kMaxRestoreDescriptionBytes) {
    return absl::InvalidArgumentError(absl::StrCat("a restore needs an ID other than 0, and a description of at most ",
                                                   kMaxRestoreDescriptionBytes, " bytes"));
  }
  return absl::OkStatus();
}

// Returns whether the mark must be written.
bool ApplyToMark(const kv::v1::TrackActorRestoreRequest& request, RestoreMark& mark) {
  const bool advances = request.backup() != 0 &&
                        (request.backup() == mark.backup() ? request.steps() > mark.steps() : request.steps() == 0);
  if (advances) {
    mark.set_backup(request.backup());
    mark.set_steps(request.steps());
  }
  const uint64_t recorded = mark.restore().id();
  if (!request.has_restore() || (recorded != request.restore().id() && recorded != request.replaces())) return advances;
  *mark.mutable_restore() = request.restore();
  mark.mutable_restore()->DiscardUnknownFields();
  return true;
}

void WriteRestoreMark(Router& router, const kv::v1::TrackActorRestoreRequest& request, const std::optional<Record>& row,
                      Duration timeout, Done<RestoreMark> done) {
  RestoreMark mark;
  if (row.has_value() && !mark.ParseFromString(row->value)) {
    return done(absl::DataLossError("the record of an earlier restore is damaged; restore into a new cluster"));
  }
  if (!ApplyToMark(request, mark)) return done(std::move(mark));
  const Condition unchanged = row.has_value() ? Condition::IfVersion(row->version) : Condition::IfAbsent();
  SystemRows(router)
      .Write(SystemKind::kActor, {{kRestoreMarkKey, mark.SerializeAsString(), unchanged}}, timeout)
      .Then([mark, done = std::move(done)](const absl::StatusOr<bool>& written) mutable {
        if (!written.ok()) return done(written.status());
        if (!*written) return done(absl::AbortedError("another restore is running; try again when it has ended"));
        done(std::move(mark));
      });
}

}  // namespace

void UpdateRestoreMark(Router& router, const kv::v1::TrackActorRestoreRequest& request, Duration timeout,
                       Done<RestoreMark> done) {
  if (absl::Status valid = CheckMarkRequest(request); !valid.ok()) return done(std::move(valid));
  const Instant deadline = router.executor().Now() + timeout;
  SystemRows(router)
      .Read(SystemKind::kActor, kRestoreMarkKey, timeout)
      .Then([&router, request, deadline,
             done = std::move(done)](const absl::StatusOr<std::optional<Record>>& row) mutable {
        if (!row.ok()) return done(row.status());
        WriteRestoreMark(router, request, *row, deadline - router.executor().Now(), std::move(done));
      });
}

Problem RestoringProblem() {
  return {.summary = "a restore is unfinished, so the cluster serves no data",
          .remedy =
              "unless the restore is still running, run `troupe restore DIR --again` with that backup; to serve "
              "only what has been restored, run `troupe restore --abandon`"};
}

void FindUnfinishedRestore(Router& router, const StatesByShard& shards, Duration timeout,
                           std::function<void(const Problem&)> warn) {
  const ShardId shard = router.map().ShardOf(kRestoreMarkKey);
  if (!shards.contains(shard)) return;
  // A restore raises the revisions first, so a cluster that has never had one is spared the read.
  if (const std::optional<ShardState>& state = shards.at(shard); !state.has_value() || state->revision < kRevisionGap)
    return;
  SystemRows(router)
      .Read(SystemKind::kActor, kRestoreMarkKey, timeout)
      .Then([warn = std::move(warn)](const absl::StatusOr<std::optional<Record>>& row) {
        RestoreMark mark;
        if (!row.ok() || !row->has_value() || !mark.ParseFromString((*row)->value)) return;
        if (!mark.has_restore() || mark.restore().finished()) return;
        warn({.summary = absl::StrCat("the restore of ", mark.restore().description(),
                                      " is unfinished, so data may be missing"),
              .remedy = "run `troupe restore DIR --again` with that backup, unless the restore is still running"});
      });
}

}  // namespace troupe
