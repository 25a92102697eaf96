#include "server/testing/sim_caller.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/app_host.h"
#include "cluster/app/call_error.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/virtual_runtime.h"

namespace troupe::sim {
namespace {

// A request ID is not valid for longer.
constexpr Duration kLongestCall = absl::Minutes(1);
constexpr Duration kReadTimeout = absl::Seconds(5);
constexpr Duration kRetryPause = absl::Milliseconds(50);
constexpr size_t kPageSize = 1000;

bool MayRetry(const absl::Status& status, bool durable) {
  const CallError error = CallErrorOf(status).value_or(CallError());
  const bool transient = error.reason() == CallError::HOST_UNAVAILABLE ||
                         error.reason() == CallError::CONNECTION_LOST || error.reason() == CallError::TIMEOUT;
  return transient && (durable || error.delivery() == CallError::NOT_DELIVERED);
}

absl::Status NodeWasKilled() {
  return CallFailure(CallError::CONNECTION_LOST, CallError::MAYBE_DELIVERED, "the node that took the call was killed");
}

}  // namespace

template <typename R, typename Send>
absl::StatusOr<R> SimCaller::CallActor(actor::v1::Call call, Duration timeout, const Send& send) {
  const bool durable = IsDurable(call.actor());
  if (durable) {
    call.mutable_request_id()->set_client("the TestCluster.");
    call.mutable_request_id()->set_sequence(++sequence_);
    call.mutable_request_id()->set_first_unacked(sequence_);
  }
  const Instant deadline = simulation_.simulator().Now() + std::min(timeout, kLongestCall);
  const auto attempt = [&](TroupeNode& node, Duration limit, Done<R> done) {
    (node.app_host().router().*send)(call, limit, std::move(done));
  };
  while (true) {
    absl::StatusOr<R> result = simulation_.CallNode<R>(deadline, attempt).value_or(NodeWasKilled());
    const Instant next = simulation_.simulator().Now() + kRetryPause;
    if (!MayRetry(result.status(), durable) || next + kRetryPause >= deadline) return result;
    simulation_.StepUntil([] { return false; }, next);
  }
}

template <typename R, typename Reader>
absl::StatusOr<R> SimCaller::ReadOnce(const Reader& read) {
  const auto send = [&](TroupeNode& node, Duration limit, Done<R> done) {
    const Instant deadline = simulation_.simulator().Now() + limit;
    node.virtual_actors().runner().Answer(read(node.kv().router(), deadline), deadline, std::move(done));
  };
  return simulation_.CallNode<R>(simulation_.simulator().Now() + kReadTimeout, send).value_or(NodeWasKilled());
}

template <typename R, typename Reader>
R SimCaller::Read(const std::string& actor, const Reader& read) {
  if (!CheckVirtualName(actor).ok()) simulation_.Fail(QuotedExcerpt(actor) + " is not a valid TYPE:ID");
  absl::StatusOr<R> result;
  if (!simulation_.PollUntil([&] { return (result = ReadOnce<R>(read)).ok(); }, kLongestCall)) {
    simulation_.Fail(absl::StrCat("cannot read ", actor, ": ", result.status().message()));
  }
  return *std::move(result);
}

absl::StatusOr<actor::v1::Reply> SimCaller::Ask(actor::v1::Call call, Duration timeout) {
  return CallActor<actor::v1::Reply>(std::move(call), timeout, &CallRouter::Ask);
}

absl::Status SimCaller::Tell(actor::v1::Call call, Duration timeout) {
  return CallActor<actor::v1::Accepted>(std::move(call), timeout, &CallRouter::Tell).status();
}

absl::Status SimCaller::ReplayDeadLetter(const std::string& actor, uint64_t number) {
  durable::pb::OwnerCall call;
  call.set_kind(durable::pb::OwnerCall::REPLAY);
  call.mutable_call()->set_actor(actor);
  call.set_number(number);
  return CallOwner(call);
}

absl::Status SimCaller::DeleteActor(const std::string& actor) {
  durable::pb::OwnerCall call;
  call.set_kind(durable::pb::OwnerCall::DELETE);
  call.mutable_call()->set_actor(actor);
  return CallOwner(call);
}

absl::Status SimCaller::CallOwner(const durable::pb::OwnerCall& call) {
  const auto send = [&call](TroupeNode& node, Duration limit, Done<actor::v1::Reply> done) {
    node.virtual_actors().router().Route(call, limit, std::move(done));
  };
  const Instant deadline = simulation_.simulator().Now() + kLongestCall;
  return simulation_.CallNode<actor::v1::Reply>(deadline, send).value_or(NodeWasKilled()).status();
}

std::vector<actor::v1::Event> SimCaller::Events(const std::string& actor) {
  std::vector<actor::v1::Event> events;
  for (uint64_t from = 1;;) {
    const auto page = Read<EventPage>(actor, [&](Router& router, Instant deadline) {
      return durable::ReadEvents(router, actor, from, kPageSize, deadline);
    });
    events.insert(events.end(), page.events.begin(), page.events.end());
    from = std::max(page.first, page.events.empty() ? from : page.events.back().sequence() + 1);
    if (from > page.last) return events;
  }
}

std::vector<internal::v1::QueuedMessage> SimCaller::DeadLetters(const std::string& actor) {
  std::vector<internal::v1::QueuedMessage> letters;
  while (true) {
    const uint64_t from = letters.empty() ? 0 : letters.back().sequence() + 1;
    const auto page = Read<std::vector<internal::v1::QueuedMessage>>(actor, [&](Router& router, Instant deadline) {
      return durable::ReadQueue(router, durable::ActorKeys(actor).DeadLetterPrefix(), from, kPageSize, deadline);
    });
    if (page.empty()) return letters;
    letters.insert(letters.end(), page.begin(), page.end());
  }
}

std::optional<std::map<std::string, uint64_t>> SimCaller::VersionsIfIdle() {
  std::map<std::string, uint64_t> versions;
  std::string token;
  do {
    const auto page = ReadOnce<ActorNamePage>(
        [&](Router& router, Instant deadline) { return durable::ListActors(router, "", token, kPageSize, deadline); });
    if (!page.ok()) return std::nullopt;
    for (const std::string& actor : page->actors) {
      const auto stored = ReadOnce<durable::StoredHead>(
          [&](Router& router, Instant deadline) { return durable::ReadHead(router, actor, deadline); });
      if (!stored.ok() || durable::HasStoredWork(stored->head, absl::ToUnixMillis(simulation_.WallTime())))
        return std::nullopt;
      versions[actor] = stored->version;
    }
    token = page->next_token;
  } while (!token.empty());
  return versions;
}

bool SimCaller::IsDurable(const std::string& actor) const {
  if (!IsVirtualName(actor)) return false;
  for (const std::string& node : simulation_.nodes()) {
    for (const App::VirtualSpec& spec : simulation_.app(node).virtual_types()) {
      if (spec.name == TypeOfActor(actor)) return spec.type->durable;
    }
  }
  return false;
}

}  // namespace troupe::sim
