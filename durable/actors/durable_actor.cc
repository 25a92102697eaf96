#include "durable/actors/durable_actor.h"

#include "absl/strings/str_cat.h"
#include "troupe/internal/v1/actor_turns.pb.h"

namespace troupe {

void DurableActorBase::BeginChange() {
  cleared_ = false;
  if (undo_ != nullptr) return;
  undo_.reset(StateMessage().New());
  undo_->CopyFrom(StateMessage());
}

void DurableActorBase::ClearState() {
  BeginChange();
  StateMessage().Clear();
  cleared_ = true;
}

absl::Status DurableActorBase::ParseStored(const actor::v1::StoredState& stored,
                                           google::protobuf::Message& into) const {
  const absl::string_view type = into.GetDescriptor()->full_name();
  if (stored.version() > SchemaVersion()) {
    return absl::FailedPreconditionError(absl::StrCat("its state has schema version ", stored.version(),
                                                      ", and this program knows only ", SchemaVersion()));
  }
  if (stored.type() != type) {
    return absl::FailedPreconditionError(absl::StrCat("its state is a ", stored.type(), ", not a ", type));
  }
  return into.ParseFromString(stored.protobuf()) ? absl::OkStatus()
                                                 : absl::DataLossError(absl::StrCat("its state is not a valid ", type));
}

absl::Status DurableActorBase::CheckParses(const google::protobuf::Message& type, const std::string& bytes) {
  if (std::unique_ptr<google::protobuf::Message>(type.New())->ParseFromString(bytes)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("the turn would store a ", type.GetTypeName(),
                                                 " that cannot be parsed again: a string field may not be UTF-8"));
}

absl::Status DurableActorBase::Restore(const actor::v1::StoredState* stored, uint64_t snapshot,
                                       const std::vector<const actor::v1::Event*>& events) {
  if (snapshot != 0 || !events.empty()) {
    return absl::FailedPreconditionError("it has events, but its class is not an EventSourcedActor");
  }
  StateMessage().Clear();
  return stored == nullptr ? absl::OkStatus() : LoadState(*stored);
}

absl::Status DurableActorBase::CollectChanges(internal::v1::TurnResult& result) {
  if (undo_ == nullptr) return absl::OkStatus();
  if (!cleared_ || StateMessage().ByteSizeLong() > 0) return WriteState(result);
  result.set_deletes_state(true);
  return absl::OkStatus();
}

absl::Status DurableActorBase::WriteState(internal::v1::TurnResult& result) {
  actor::v1::StoredState& stored = *result.mutable_state();
  stored.set_type(StateMessage().GetDescriptor()->full_name());
  stored.set_version(SchemaVersion());
  stored.set_protobuf(StateMessage().SerializeAsString());
  return CheckParses(StateMessage(), stored.protobuf());
}

void DurableActorBase::EndTurn(bool keep) {
  if (!keep && undo_ != nullptr) StateMessage().CopyFrom(*undo_);
  undo_.reset();
}

}  // namespace troupe
