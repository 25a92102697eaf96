// An actor's reminders. They are part of its head, and a tick is a message that moves into the inbox. Pure.
#ifndef TROUPE_KVSTORE_ACTORS_REMINDERS_H_
#define TROUPE_KVSTORE_ACTORS_REMINDERS_H_

#include <cstdint>

#include "absl/status/status.h"
#include "kvstore/actors/actor_record.h"
#include "kvstore/actors/inbox.h"
#include "kvstore/actors/wire_messages.h"

namespace troupe::durable {

// Whether the actor's reminders would be within their limits after this turn.
absl::Status CheckReminders(const ActorRecord& record, const Inbox& inbox, const pb::TurnResult& turn);
void UpdateReminders(ActorRecord& record, Inbox& inbox, const pb::TurnResult& turn);
// A reminder has at most one tick in the inbox. The next one reports those that were skipped.
void FireReminders(ActorRecord& record, Inbox& inbox, const ActorTime& now);
// 0 if there is none.
int64_t NextReminder(const pb::ActorHead& head);

}  // namespace troupe::durable

#endif  // TROUPE_KVSTORE_ACTORS_REMINDERS_H_
