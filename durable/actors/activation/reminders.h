// An actor's reminders. They are part of its head, and a tick is a message that moves into the inbox. Pure.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_REMINDERS_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_REMINDERS_H_

#include <cstdint>

#include "absl/status/status.h"
#include "durable/actors/activation/actor_record.h"
#include "durable/actors/activation/inbox.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

// Whether the actor's reminders would be within their limits after this turn.
absl::Status CheckReminders(const ActorRecord& record, const Inbox& inbox, const pb::TurnResult& turn, bool for_client);
// Fires those that are due if the turn may need their space. Otherwise they would pile up within a batch of turns.
void MakeSpaceForReminders(ActorRecord& record, Inbox& inbox, const pb::TurnResult& turn, const ActorTime& now);
void UpdateReminders(ActorRecord& record, Inbox& inbox, const pb::TurnResult& turn);
// Moves the ticks that were due by that time into the inbox, the earliest first. A reminder has at most one tick there.
// The next one reports those that were skipped.
void FireReminders(ActorRecord& record, Inbox& inbox, int64_t due_by_ms, const ActorTime& now);
// 0 if there is none.
int64_t NextReminder(const pb::ActorHead& head);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_REMINDERS_H_
