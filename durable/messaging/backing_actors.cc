#include "durable/messaging/backing_actors.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "actor/patterns/topic_pattern.h"
#include "cluster/app/call_error.h"
#include "cluster/app/payload_codec.h"
#include "cluster/app/virtual_calls.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/owner/call_checks.h"
#include "durable/actors/virtual_runtime.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/router.h"

namespace troupe {
namespace {

constexpr size_t kMaxBackingTasks = 65536;

// What cannot be judged here stays in the page: a value that was left out for its size, or a malformed one.
RowFilter WithoutDeleted(BackingActors::StatePredicate is_deleted) {
  return [is_deleted](ShardId, const KeyRecord& row) {
    internal::v1::ActorHead head;
    if (row.left_out_bytes != 0 || !head.ParseFromString(row.record.value)) return true;
    return head.has_state() && !is_deleted(head.state().protobuf());
  };
}

SkipHint SkipStatesWithout(uint32_t field) {
  return {.required_field = {internal::v1::ActorHead::kStateFieldNumber, actor::v1::StoredState::kProtobufFieldNumber,
                             field}};
}

// "The message was delivered" would mislead in an error about a topic or pool. The CallError stays.
absl::Status WithoutDeliveryText(const absl::Status& error) {
  absl::Status plain(error.code(), durable::CauseOf(error));
  plain.SetPayload(kCallErrorUrl, absl::Cord(durable::ErrorOfCall(error).SerializeAsString()));
  return plain;
}

}  // namespace

absl::Status MalformedRequest(const std::string& text) {
  return WithoutDeliveryText(Undelivered(CallError::MALFORMED, text));
}

BackingActors::BackingActors(const BackingNode& node, std::string type)
    : node_(node),
      type_(std::move(type)),
      runner_(node.system, kMaxBackingTasks),
      notifier_(node.system.Spawn<ChangeNotifier>(
          SpawnOptions{.mailbox_capacity = ChangeNotifier::kMaxNames}, &node.runtime, &node.router.routes(), type_,
          ChangeNotifier::Probe([node, type = type_](const std::string& name) {
            return AskThrough(node, type, name, internal::v1::ProbeVersion(), kDefaultTimeout);
          }))) {
  ChangeLog::Start(node.runtime.cluster(), node.runtime.owners(), type_);
}

Future<void> BackingActors::AwaitChange(AwaitNewVersion await, Instant until) const {
  const Duration left = until - executor().Now();
  if (left <= absl::ZeroDuration()) return ResolvedFuture<void>(absl::DeadlineExceededError("no change"));
  return notifier_.Ask(std::move(await), left);
}

Task<EventPage> BackingActors::ReadJournal(std::string name, uint64_t from, size_t limit, Instant deadline) const {
  const std::string actor = absl::StrCat(type_, ":", name);
  absl::StatusOr<std::vector<actor::v1::Event>> events =
      co_await durable::ReadStoredEvents(node_.router, actor, from, limit, deadline);
  if (!events.ok()) co_return events.status();
  if (!events->empty() && events->front().sequence() == from) co_return EventPage{*std::move(events), from};
  // Events have been truncated meanwhile, and only the head says how many.
  co_return co_await durable::ReadEvents(node_.router, actor, from, limit, deadline);
}

Task<BackingPage> BackingActors::List(std::string token, StatePredicate is_deleted, uint32_t live_field,
                                      Instant deadline) const {
  if (const absl::Status known = durable::CheckShardsKnown(node_.router); !known.ok()) co_return ReadFailure(known);
  absl::StatusOr<PageRequest> request = durable::PageOfHeads(node_.router, type_, token, kMaxPageEntries);
  if (!request.ok()) co_return request.status();
  request->filter = WithoutDeleted(is_deleted);
  request->skip = SkipStatesWithout(live_field);
  request->min_chunk_entries = kMaxPageEntries;
  Future<Page> pending = node_.router.List(*std::move(request), deadline - executor().Now());
  const absl::StatusOr<Page> heads = co_await std::move(pending);
  if (!heads.ok()) co_return heads.status();
  const absl::StatusOr<std::string> next_token = durable::TokenAfterHeads(node_.router, *heads);
  if (!next_token.ok()) co_return next_token.status();
  BackingPage page{.next_token = *next_token};
  for (const PageEntry& row : heads->entries) {
    const std::optional<std::string> actor = durable::ActorOfKey(row.key);
    internal::v1::ActorHead head;
    if (!actor.has_value() || !head.ParseFromString(row.record.value)) co_return durable::UnparsableRow(row.key);
    const std::string& state = head.state().protobuf();
    if (head.has_state() && !is_deleted(state)) page.states.emplace_back(IdOfActor(*actor), state);
  }
  std::ranges::sort(page.states);
  co_return page;
}

void BackingActors::Route(const BackingNode& node, const std::string& type, const std::string& name,
                          actor::v1::Call call, Duration timeout, Done<actor::v1::Reply> done) {
  if (const absl::Status valid = ValidateTopic(name); !valid.ok()) {
    return done(MalformedRequest(absl::StrCat("invalid name ", QuotedExcerpt(name), ": ", valid.message())));
  }
  if (call.protobuf().size() > kMaxCallPayloadBytes) {
    const std::string text = absl::StrCat("the request has ", call.protobuf().size(), " bytes, and the limit is ",
                                          kMaxCallPayloadBytes, ": split it into several updates or appends");
    return done(WithoutDeliveryText(Undelivered(CallError::TOO_LARGE, text)));
  }
  internal::v1::OwnerCall ask;
  *ask.mutable_call() = std::move(call);
  ask.mutable_call()->set_actor(absl::StrCat(type, ":", name));
  // Only a call with a sender may carry an internal message.
  ask.set_sender(type);
  const std::shared_ptr<const ClusterMap> map = node.router.routes().shared_map();
  ask.mutable_map()->set_version(map->version);
  ask.mutable_map()->set_number_floor(map->number_floor);
  node.runtime.router().Route(std::move(ask), timeout, [done = std::move(done)](durable::CallResult reply) mutable {
    const CallError::Reason reason = durable::ErrorOfCall(reply.status()).reason();
    const bool from_handler = reason == CallError::APPLICATION || reason == CallError::TOO_LARGE;
    done(from_handler ? durable::CallResult(WithoutDeliveryText(reply.status())) : std::move(reply));
  });
}

absl::Status BackingActors::ReadFailure(const absl::Status& error) {
  if (CallErrorOf(error).has_value()) return error;
  if (absl::IsInvalidArgument(error)) return MalformedRequest(std::string(error.message()));
  if (absl::IsNotFound(error) || absl::IsDataLoss(error)) return WithoutDeliveryText(ApplicationFailure(error));
  return ClassifyRouteError(error, "the store");
}

}  // namespace troupe
