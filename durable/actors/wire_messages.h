// The replies to the messages of actor_turns.proto, and their errors.
#ifndef TROUPE_DURABLE_ACTORS_WIRE_MESSAGES_H_
#define TROUPE_DURABLE_ACTORS_WIRE_MESSAGES_H_

#include <optional>
#include <string>

#include "absl/container/inlined_vector.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cluster/app/messages.h"
#include "durable/actors/rows/actor_rows.h"
#include "troupe/actor/v1/actor.pb.h"
#include "troupe/internal/v1/actor_turns.pb.h"

TROUPE_REPLY(troupe::internal::v1::OwnerCall, troupe::actor::v1::Reply);
TROUPE_REPLY(troupe::internal::v1::TurnBatch, troupe::internal::v1::TurnResults);
TROUPE_REPLY(troupe::internal::v1::HostQuery, troupe::internal::v1::HostReport);
TROUPE_REPLY(troupe::internal::v1::CatalogChanged, troupe::internal::v1::CatalogChanged);
TROUPE_REPLY(troupe::internal::v1::CountActors, troupe::internal::v1::NodeCounts);

namespace troupe::durable {

// The result of a call. Its errors are those of cluster/app/call_error.h.
using CallResult = absl::StatusOr<actor::v1::Reply>;

// The message and its trace context, without its target and IDs.
actor::v1::Call PayloadOf(const actor::v1::Call& call);

// `source` stands for the client or the owner that has numbered the message.
std::string FormatMessageId(const std::string& actor, uint64_t source, uint64_t number);
// The same each time that the turn's message is handled.
std::string MessageIdOf(const std::string& actor, const pb::TurnBatch::Turn& turn);
inline uint32_t AttemptOf(const pb::TurnBatch::Turn& turn) { return turn.sequence() == 0 ? 1 : turn.attempt(); }
// What replaces the name in the IDs of new messages; none if the name itself is short, and safe in an HTTP header.
std::optional<std::string> ShortNameOf(const std::string& actor);
// The names of those for which a host must have a handler, or else refuse the batch.
absl::InlinedVector<const std::string*, 4> MessagesNeededBy(const pb::TurnBatch& batch);
// As in BatchNeeds.
inline constexpr uint32_t kAskPriority = 1;
uint32_t PriorityOf(const pb::TurnBatch& batch);

using HostIds = google::protobuf::RepeatedPtrField<pb::HostId>;
pb::HostId HostIdOf(const std::string& node, uint64_t worker);
bool HasRefused(const HostIds& refused_by, const std::string& node, uint64_t worker);

// A batch's host was lost, perhaps because of its turns. Durable ones become suspects.
absl::Status CrashError(const std::string& text);
// A batch has ended early for another reason. It is `repeatable` if it is durable or has not begun.
absl::Status InterruptedError(bool repeatable, const std::string& text);
// Whether a host's error shows that no handler has started. NOT_DELIVERED alone means only that the batch may be
// repeated.
bool PrecedesHandlers(const absl::Status& host_error);
pb::TurnResult FailedTurn(const absl::Status& error);
absl::Status NoLiveHostError(const std::string& actor);

pb::TurnOutcome OutcomeOf(CallResult result);
CallResult ResultOfOutcome(pb::TurnOutcome outcome);
// The text of a call's error, without what it says about delivery.
std::string CauseOf(const absl::Status& error);
// Its fields are unspecified for any other error.
actor::v1::CallError ErrorOfCall(const absl::Status& error);
absl::Status WithDelivery(const absl::Status& error, actor::v1::CallError::Delivery delivery);

// "Not delivered" promises that no handler has started, and users repeat such a call under a new message ID. These two
// take that promise out of an error. The first is for a call that may also have been committed.
absl::Status MaybeDelivered(const absl::Status& error);
// This one says that nothing was committed. It changes only errors that are NOT_DELIVERED.
absl::Status AfterUndoneTurn(const absl::Status& error);
bool IsAfterUndoneTurn(const absl::Status& error);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_WIRE_MESSAGES_H_
