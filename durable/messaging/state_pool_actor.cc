#include "durable/messaging/state_pool_actor.h"

#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "durable/actors/durable_actor.h"
#include "durable/actors/reserved_types.h"
#include "durable/messaging/backing_messages.h"
#include "durable/messaging/json_document.h"

namespace troupe {
namespace {

namespace api = messaging::v1;
namespace pb = internal::v1;

constexpr uint64_t kMaxStatePoolBytes = 512 << 10;

class StatePoolActor : public DurableActor<pb::StoredPool> {
 public:
  absl::StatusOr<api::CreateStatePoolResponse> Handle(const api::CreateStatePoolRequest& request, Context&) {
    if (request.quota_bytes() > kMaxStatePoolBytes) {
      return absl::InvalidArgumentError(absl::StrCat("a pool's quota is at most ", kMaxStatePoolBytes, " bytes"));
    }
    absl::StatusOr<std::string> document =
        MakeJsonDocument(request.initial_json().empty() ? "{}" : request.initial_json());
    if (!document.ok()) return document.status();
    api::CreateStatePoolResponse response;
    if (StatePoolExists(state())) return response;
    mutable_state().set_quota_bytes(request.quota_bytes() == 0 ? kMaxStatePoolBytes : request.quota_bytes());
    if (absl::Status stored = StoreDocument(*std::move(document)); !stored.ok()) return stored;
    mutable_state().set_created(state().version());
    response.set_created(true);
    return response;
  }

  api::DeleteStatePoolResponse Handle(const api::DeleteStatePoolRequest&, Context&) {
    api::DeleteStatePoolResponse response;
    if (!StatePoolExists(state())) return response;
    pb::StoredPool tombstone;
    tombstone.set_version(state().version() + 1);
    mutable_state() = std::move(tombstone);
    response.set_deleted(true);
    return response;
  }

  absl::StatusOr<api::UpdateStateResponse> Handle(const api::UpdateStateRequest& request, Context& context) {
    if (!StatePoolExists(state())) return Missing(context);
    if (request.if_version() != 0 && request.if_version() != state().version()) {
      return absl::FailedPreconditionError(absl::StrCat("the pool has version ", state().version(), ", not ",
                                                        request.if_version(), ": read it again, and retry"));
    }
    api::UpdateStateResponse response;
    absl::StatusOr<std::string> document = UpdateJsonDocument(state().document(), request, response);
    if (!document.ok()) return document.status();
    if (absl::Status stored = StoreDocument(*std::move(document)); !stored.ok()) return stored;
    response.set_version(state().version());
    return response;
  }

  absl::StatusOr<pb::PoolReading> Handle(const api::GetStateRequest& request, const Context& context) const {
    if (!StatePoolExists(state())) return Missing(context);
    absl::StatusOr<std::string> json = ReadJsonDocument(state().document(), request);
    if (!json.ok()) return json.status();
    pb::PoolReading reading;
    reading.set_created(state().created());
    reading.mutable_value()->set_version(state().version());
    reading.mutable_value()->set_json(*std::move(json));
    return reading;
  }

  pb::ProbedVersion Handle(const pb::ProbeVersion&, const Context&) const {
    pb::ProbedVersion probed;
    probed.set_version(state().version());
    return probed;
  }

 private:
  static absl::Status Missing(const Context& context) {
    return absl::NotFoundError(
        absl::StrCat("there is no state pool ", QuotedExcerpt(context.id()), ": create it first"));
  }

  absl::Status StoreDocument(std::string document) {
    if (document.size() > state().quota_bytes()) {
      return absl::OutOfRangeError(absl::StrCat("the document would have ", document.size(),
                                                " bytes, and the pool's quota is ", state().quota_bytes(),
                                                ": remove values, or use another pool"));
    }
    mutable_state().set_document(std::move(document));
    mutable_state().set_version(state().version() + 1);
    return absl::OkStatus();
  }
};

}  // namespace

void AddStatePoolActor(App& app) {
  app.Virtual<StatePoolActor, Internal<api::CreateStatePoolRequest>, Internal<api::DeleteStatePoolRequest>,
              Internal<api::UpdateStateRequest>, Internal<api::GetStateRequest>, Internal<pb::ProbeVersion>>(
      kStatePoolActorType, VirtualOptions{.dispatch = Dispatch()});
}

}  // namespace troupe
