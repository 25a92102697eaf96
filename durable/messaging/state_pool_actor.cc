#include "durable/messaging/state_pool_actor.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/durable_actor.h"
#include "durable/actors/reserved_types.h"
#include "durable/actors/rows/row_cache.h"
#include "durable/actors/turn_rows.h"
#include "durable/actors/turn_services.h"
#include "durable/messaging/backing_messages.h"
#include "durable/messaging/json_document.h"
#include "durable/messaging/json_input.h"
#include "durable/messaging/pool_garbage.h"
#include "durable/messaging/pool_keys.h"
#include "durable/messaging/pool_reader.h"

namespace troupe {
namespace {

namespace api = messaging::v1;
namespace pb = internal::v1;

static_assert(kMaxPoolReadBytes < kMaxStatePoolReplyBytes);

constexpr size_t kPurgedPoolRows = 1024;
constexpr Duration kPoolPurgePause = absl::Milliseconds(20);

absl::StatusOr<uint64_t> PoolQuotaOf(uint64_t requested) {
  if (requested <= kMaxPoolQuota) return requested == 0 ? kDefaultPoolQuota : requested;
  return absl::InvalidArgumentError(absl::StrCat("a state pool's quota is at most ", kMaxPoolQuota, " bytes"));
}

class StatePoolActor : public DurableActor<pb::StoredPool> {
 public:
  size_t MemoryUsage() const override {
    return cache_.bytes() + (last_read_.has_value() ? last_read_->reading.value().json().size() : 0);
  }

  absl::StatusOr<api::CreateStatePoolResponse> Handle(const api::CreateStatePoolRequest& request, Context& context) {
    const absl::StatusOr<uint64_t> quota = PoolQuotaOf(request.quota_bytes());
    if (!quota.ok()) return quota.status();
    nlohmann::json initial;
    absl::Status status =
        ParseJsonValue(request.initial_json().empty() ? "{}" : request.initial_json(), JsonPath(), initial);
    if (!status.ok()) return status;
    api::CreateStatePoolResponse response;
    if (StatePoolExists(state())) return response;
    mutable_state().set_quota_bytes(*quota);
    status = Change(context, [&](PoolTree& tree) {
      tree.SetRoot(initial);
      return absl::OkStatus();
    });
    if (!status.ok()) return status;
    mutable_state().set_created(state().version());
    response.set_created(true);
    return response;
  }

  absl::StatusOr<api::SetStatePoolQuotaResponse> Handle(const api::SetStatePoolQuotaRequest& request,
                                                        Context& context) {
    const absl::StatusOr<uint64_t> quota = PoolQuotaOf(request.quota_bytes());
    if (!quota.ok()) return quota.status();
    if (!StatePoolExists(state())) return Missing(context);
    if (JsonBytesOf(state()) > *quota) {
      return absl::OutOfRangeError(absl::StrCat("the document has ", JsonBytesOf(state()),
                                                " bytes: remove values first, or choose a larger quota"));
    }
    mutable_state().set_quota_bytes(*quota);
    api::SetStatePoolQuotaResponse response;
    response.set_quota_bytes(*quota);
    return response;
  }

  api::DeleteStatePoolResponse Handle(const api::DeleteStatePoolRequest&, Context& context) {
    api::DeleteStatePoolResponse response;
    if (!StatePoolExists(state())) return response;
    pb::StoredPool& pool = mutable_state();
    AddPoolGarbage(pool.root(), pool);
    pb::StoredPool tombstone;
    tombstone.set_version(pool.version() + 1);
    tombstone.set_last_id(pool.last_id());
    tombstone.mutable_garbage()->Swap(pool.mutable_garbage());
    pool = std::move(tombstone);
    last_read_.reset();
    cache_.Clear();
    SchedulePurge(context);
    response.set_deleted(true);
    return response;
  }

  absl::StatusOr<api::UpdateStateResponse> Handle(const api::UpdateStateRequest& request, Context& context) {
    if (!StatePoolExists(state())) return Missing(context);
    if (request.if_version() != 0 && request.if_version() != state().version()) {
      return absl::FailedPreconditionError(absl::StrCat("the state pool has version ", state().version(), ", not ",
                                                        request.if_version(), ": read it again, and retry"));
    }
    api::UpdateStateResponse response;
    const auto update = [&](PoolTree& tree) { return UpdateJsonDocument(tree, request, response); };
    if (absl::Status changed = Change(context, update); !changed.ok()) return changed;
    response.set_version(state().version());
    return response;
  }

  void Handle(const pb::PurgePool&, Context& context) {
    durable::TurnRows rows = RowsOf(context);
    PurgePoolGarbage(mutable_state(), kPurgedPoolRows, rows);
    SchedulePurge(context);
  }

  absl::StatusOr<pb::PoolReading> Handle(const api::GetStateRequest& request, const Context& context) const {
    if (!StatePoolExists(state())) return Missing(context);
    durable::TurnRows rows = RowsOf(context);
    if (last_read_.has_value() && last_read_->commit == context.version() &&
        last_read_->reading.value().version() == state().version() &&
        std::ranges::equal(last_read_->path, request.path())) {
      return last_read_->reading;
    }
    absl::StatusOr<std::string> json = ReadPoolValue(state(), request.path(), rows);
    if (!json.ok()) return json.status();
    rows.CacheReads();
    pb::PoolReading reading;
    reading.set_created(state().created());
    reading.mutable_value()->set_version(state().version());
    reading.mutable_value()->set_json(*std::move(json));
    if (state().has_root() && !rows.lacking()) last_read_ = LastRead{context.version(), request.path(), reading};
    return reading;
  }

  absl::StatusOr<pb::PoolReading> Handle(const pb::ReadPoolUpTo& read, const Context& context) const {
    absl::StatusOr<pb::PoolReading> whole = Handle(read.request(), context);
    if (!whole.ok() || whole->value().json().size() <= read.max_bytes()) return whole;
    pb::PoolReading size_only;
    size_only.set_left_out_bytes(whole->value().json().size());
    return size_only;
  }

  absl::StatusOr<api::ListStateKeysResponse> Handle(const api::ListStateKeysRequest& request,
                                                    const Context& context) const {
    if (!StatePoolExists(state())) return Missing(context);
    durable::TurnRows rows = RowsOf(context);
    absl::StatusOr<api::ListStateKeysResponse> page = ListPoolKeys(state(), request, rows);
    rows.CacheReads();
    return page;
  }

  pb::ProbedVersion Handle(const pb::ProbeVersion&, const Context& context) const {
    RowsOf(context);  // or the cache would miss this batch, and start over
    pb::ProbedVersion probed;
    probed.set_version(state().version());
    return probed;
  }

 private:
  static absl::Status Missing(const Context& context) {
    return absl::NotFoundError(
        absl::StrCat("there is no state pool ", QuotedExcerpt(context.id()), ": create it first"));
  }

  durable::TurnRows RowsOf(const Context& context) const { return durable::TurnRows(context, &cache_); }

  void SchedulePurge(Context& context) const {
    if (!state().garbage().empty()) context.RemindAfter("purge", kPoolPurgePause, pb::PurgePool());
  }

  // Makes the next version of the document.
  template <typename Edit>
  absl::Status Change(Context& context, const Edit& edit) {
    last_read_.reset();
    pb::StoredPool& pool = mutable_state();
    const uint64_t bytes_before = JsonBytesOf(pool);
    const PoolBacklog backlog = BacklogOf(pool);
    if (backlog >= PoolBacklog::kLarge) ReportPoolBacklog(pool, context.id());
    const int garbage_before = pool.garbage_size();
    durable::TurnRows rows = RowsOf(context);
    PoolTree tree(pool, rows);
    if (absl::Status edited = edit(tree); !edited.ok() || rows.lacking()) return edited;
    if (JsonBytesOf(pool) > pool.quota_bytes()) {
      return absl::OutOfRangeError(absl::StrCat("the document would have ", JsonBytesOf(pool),
                                                " bytes, and the state pool's quota is ", pool.quota_bytes(),
                                                ": remove values, or raise it with `troupe pool quota`"));
    }
    // A pool's first version counts, since the garbage of its deletion cannot be refused.
    if (backlog == PoolBacklog::kFull && (pool.garbage_size() > garbage_before || !StatePoolExists(pool))) {
      return absl::ResourceExhaustedError(
          "the state pool is still purging what was removed from it: retry in a moment");
    }
    if (absl::Status stored = tree.Store(); !stored.ok()) {
      return stored;
    }
    if (const absl::Status fits = rows.CheckLimits(pool.ByteSizeLong()); !fits.ok()) {
      return absl::OutOfRangeError(
          absl::StrCat("the change is too large for one commit: ", fits.message(), "; split it into several updates"));
    }
    if (JsonBytesOf(pool) < bytes_before) rows.MarkFreesSpace();
    if (backlog >= PoolBacklog::kLarge) {
      PurgePoolGarbage(pool, std::min(2 * rows.written(), rows.RemainingRows(kMaxStateBytes)), rows);
    }
    // Setting the reminder again would put it off.
    if (backlog == PoolBacklog::kNone) SchedulePurge(context);
    // A client may hold a version that an earlier cluster has given to another document.
    pool.set_version(std::max(pool.version(), durable::PrivilegedTurn::MapOf(context).number_floor()) + 1);
    return absl::OkStatus();
  }

  // All watchers of a path read it after each update. A version that was undone can recur with another document
  // through Change, or by loading a commit whose outcome was unknown.
  struct LastRead {
    uint64_t commit = 0;
    JsonPath path;
    pb::PoolReading reading;
  };
  mutable std::optional<LastRead> last_read_;
  mutable durable::RowCache cache_;
};

}  // namespace

void AddStatePoolActor(App& app) {
  app.Virtual<StatePoolActor, Internal<api::CreateStatePoolRequest>, Internal<api::SetStatePoolQuotaRequest>,
              Internal<api::DeleteStatePoolRequest>, Internal<api::UpdateStateRequest>, Internal<pb::PurgePool>,
              Internal<api::GetStateRequest>, Internal<pb::ReadPoolUpTo>, Internal<api::ListStateKeysRequest>,
              Internal<pb::ProbeVersion>>(kStatePoolActorType, VirtualOptions{.dispatch = Dispatch()});
}

}  // namespace troupe
