// The requests of an actor that have a timeout, and no outcome yet. Pure.
//
// Each has a row with its outcome for the case of a timeout, ordered by deadline. So their number needs no limit at
// which actors could wait for each other. The commit that deletes the row adds either it or the reply to the inbox.
//
// Requests expire in rounds. A round first commits `expired_ms`: replies with a deadline up to that are late, and new
// requests get later deadlines. Nothing else touches those rows then, so they can be read while the actor goes on. And
// a reply needs no read, since it carries its deadline.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_TIMED_REQUESTS_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_TIMED_REQUESTS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "durable/actors/activation/actor_record.h"

namespace troupe::durable {

class TimedRequests {
 public:
  explicit TimedRequests(ActorRecord& record) : record_(record) {}

  // Gives a deadline to the outbox's next message, in place of its timeout.
  void Open(pb::QueuedMessage& request, actor::v1::Call timeout_outcome, const ActorTime& now);
  // For a reply. Returns false if it is late, and must be dropped.
  bool Close(const pb::RequestDeadline& deadline);

  // Gives the outcomes of expired requests, which the caller must add to the inbox.
  std::vector<pb::QueuedMessage> Advance(const ActorTime& now);
  std::optional<PageRead> NextPage();
  void OnPage(std::vector<pb::QueuedMessage> rows);

  bool expiring() const { return phase_ != Phase::kIdle; }
  // When Advance must be called; 0 if no request is open.
  int64_t due_ms() const { return stored().due_ms(); }
  void CheckInvariants(const ActorTime& now) const;

 private:
  enum class Phase : uint8_t { kIdle, kCommitting, kReading, kRead };

  const pb::OpenRequests& stored() const { return record_.head().requests(); }
  pb::OpenRequests& mutable_stored() { return *record_.mutable_head().mutable_requests(); }
  bool IsDue(const ActorTime& now) const { return due_ms() != 0 && due_ms() <= now.wall_ms; }
  void BeginRound(const ActorTime& now);
  std::vector<pb::QueuedMessage> EndRound(const ActorTime& now);
  void Remove(const pb::RequestDeadline& deadline);

  ActorRecord& record_;
  Phase phase_ = Phase::kIdle;
  uint64_t batch_ = 0;     // the one that begins the round
  int64_t unread_ms_ = 0;  // the earliest deadline that was given since, which the page may lack
  std::vector<pb::QueuedMessage> page_;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_TIMED_REQUESTS_H_
