// Lists and replays the dead letters of one actor, or of all actors of a type, and makes one of a blocking message.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cluster/app/call_error.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/inspect/inspection.h"
#include "durable/workflows/json_run.h"
#include "kvstore/keyspace/limits.h"

namespace troupe::durable {
namespace {

namespace api = actor::v1;

// One actor's dead letters are moved one by one, so this many commits must fit into the rest of a request.
constexpr size_t kLettersPerReplayStep = 32;

// A position among the dead letters of a type, which are listed in shard order.
struct LetterCursor {
  uint32_t shard = 0;
  std::string after;  // the last key that was visited in this shard
  // For a replay: the last message that the actor of `after` had received when the replay reached it. A message that
  // fails again gets a higher number, and is left alone.
  uint64_t through = 0;
  bool ended = false;

  void MovePast(const Page& page) {
    ended = !page.next_after.has_value();
    shard = page.next_shard;
    after = page.next_after.value_or("");
  }
  std::string Token() const {
    if (ended) return "";
    return absl::WebSafeBase64Escape(absl::StrCat(shard, "/", through, "/", after));
  }
};

absl::StatusOr<LetterCursor> ParseLetterCursor(const Inspection& inspection, const std::string& type,
                                               const std::string& token) {
  if (absl::Status valid = inspection.CheckType(type); !valid.ok()) return valid;
  const ShardMap map = inspection.router.map();
  LetterCursor cursor;
  cursor.shard = map.ShardAt(0);
  if (token.empty()) return cursor;
  std::string text;
  if (token.size() > kMaxKeyBytes || !absl::WebSafeBase64Unescape(token, &text)) return InvalidPageTokenError();
  const std::vector<std::string> parts = absl::StrSplit(text, absl::MaxSplits('/', 2));
  if (parts.size() != 3 || !absl::SimpleAtoi(parts[0], &cursor.shard) || !absl::SimpleAtoi(parts[1], &cursor.through) ||
      !map.IsValid(cursor.shard) || !(parts[2].empty() || TypeOfKey(parts[2]) == type)) {
    return InvalidPageTokenError();
  }
  cursor.after = parts[2];
  return cursor;
}

Future<Page> ListLetterRows(const Inspection& inspection, const std::string& type, const LetterCursor& cursor,
                            size_t limit, bool keys_only) {
  return inspection.router.List({.prefix = absl::StrCat(kDeadLetterRows, type, ":"),
                                 .after = cursor.after,
                                 .max_entries = limit,
                                 .keys_only = keys_only,
                                 .kind = SystemKind::kActor,
                                 .shards = ShardsFrom(cursor.shard, inspection.router.map()),
                                 .max_bytes = kMaxInspectedBytes},
                                inspection.TimeLeft());
}

Task<std::vector<pb::QueuedMessage>> ReadDeadLetters(const Inspection& inspection, const std::string& name,
                                                     uint64_t from, size_t limit, ResultMemory* memory = nullptr) {
  return ReadQueue(inspection.router, ActorKeys(name).DeadLetterPrefix(), from, limit, inspection.deadline, memory);
}

Task<api::ListDeadLettersResponse> ListLettersOfActor(Inspection inspection, api::ListDeadLettersRequest request) {
  const std::string& name = request.actor();
  if (absl::Status valid = inspection.CheckActor(name); !valid.ok()) co_return valid;
  absl::StatusOr<std::vector<pb::QueuedMessage>> letters = co_await ReadDeadLetters(
      inspection, name, request.from(), EntriesOf(request.page_size()), inspection.memory.get());
  if (!letters.ok()) co_return letters.status();
  api::ListDeadLettersResponse response;
  if (letters->empty()) co_return response;
  TrimToPageBytes(*letters);
  ResultMemory memory{.auxiliary = true};
  // A short page may have been cut by its size, so only another read tells whether it is the last.
  const absl::StatusOr<std::vector<pb::QueuedMessage>> following =
      co_await ReadDeadLetters(inspection, name, letters->back().sequence() + 1, /*limit=*/1, &memory);
  if (!following.ok()) co_return following.status();
  if (!following->empty()) response.set_next(following->front().sequence());
  for (const pb::QueuedMessage& letter : *letters) *response.add_dead_letters() = DescribeDeadLetter(name, letter);
  co_return response;
}

Task<api::ListDeadLettersResponse> ListLettersOfType(Inspection inspection, api::ListDeadLettersRequest request) {
  absl::StatusOr<LetterCursor> cursor = ParseLetterCursor(inspection, request.type(), request.page_token());
  if (!cursor.ok()) co_return cursor.status();
  const absl::StatusOr<Page> page =
      co_await ListLetterRows(inspection, request.type(), *cursor, EntriesOf(request.page_size()), /*keys_only=*/false);
  if (!page.ok()) co_return page.status();
  api::ListDeadLettersResponse response;
  for (const PageEntry& row : page->entries) {
    pb::QueuedMessage letter;
    if (!letter.ParseFromString(row.record.value)) co_return UnparsableRow(row.key);
    *response.add_dead_letters() = DescribeDeadLetter(ActorOfKey(row.key).value_or(""), letter);
  }
  cursor->MovePast(*page);
  response.set_next_page_token(cursor->Token());
  co_return response;
}

// NOT_FOUND for a letter that was there a moment ago is the answer to a retry, or another request was faster.
Task<absl::Status> MoveDeadLetter(Inspection inspection, std::string name, uint64_t number, bool discard) {
  pb::OwnerCall call;
  call.set_kind(discard ? pb::OwnerCall::DISCARD : pb::OwnerCall::REPLAY);
  call.mutable_call()->set_actor(std::move(name));
  call.set_number(number);
  const CallResult moved = co_await CallOwner(inspection, std::move(call));
  co_return absl::IsNotFound(moved.status()) ? absl::OkStatus() : moved.status();
}

absl::Status ReplayFailure(const absl::Status& error, uint32_t done) {
  const std::string progress = done == 0 ? "" : absl::StrCat("; ", done, " were done before, and a retry continues");
  return {error.code(), absl::StrCat(CauseOf(error), progress)};
}

Task<api::ReplayDeadLettersResponse> ReplayLettersOfActor(Inspection inspection,
                                                          api::ReplayDeadLettersRequest request) {
  const std::string& name = request.actor();
  if (absl::Status valid = inspection.CheckActor(name); !valid.ok()) co_return valid;
  if (request.all() == (request.number() != 0)) {
    co_return absl::InvalidArgumentError("give either the `number` of a dead letter, or `all`");
  }
  const absl::Status known = co_await CheckTypeKnown(inspection, name);
  if (!known.ok()) co_return known;
  // A replayed message may fail again, so `all` means no more than there are now.
  uint32_t wanted = 1;
  if (request.all()) {
    const absl::StatusOr<StoredHead> stored = co_await ReadHead(inspection.router, name, inspection.deadline);
    if (!stored.ok()) co_return stored.status();
    wanted = stored->head.dead_letters();
  }
  uint32_t done = 0;
  for (uint64_t from = request.number(); done < wanted;) {
    const absl::StatusOr<std::vector<pb::QueuedMessage>> letters =
        co_await ReadDeadLetters(inspection, name, from, wanted - done);
    if (!letters.ok()) co_return ReplayFailure(letters.status(), done);
    if (!request.all() && (letters->empty() || letters->front().sequence() != from)) {
      co_return absl::NotFoundError(absl::StrCat(QuotedExcerpt(name), " has no dead letter ", from,
                                                 "; it may have been replayed or discarded already"));
    }
    if (letters->empty()) break;
    for (const pb::QueuedMessage& letter : *letters) {
      const absl::Status moved = co_await MoveDeadLetter(inspection, name, letter.sequence(), request.discard());
      if (!moved.ok()) co_return ReplayFailure(moved, done);
      ++done;
    }
    from = letters->back().sequence() + 1;
  }
  api::ReplayDeadLettersResponse response;
  response.set_count(done);
  co_return response;
}

// Consecutive dead letters of one actor, and what became of them.
struct LetterRun {
  std::string actor;
  std::vector<uint64_t> numbers;
  uint64_t through = 0;  // as in LetterCursor; 0 until it is known
  uint32_t moved = 0;
  uint32_t skipped = 0;
  absl::Status error;
};

Task<LetterRun> ReplayRun(Inspection inspection, LetterRun run, bool discard) {
  if (run.through == 0) {
    const absl::StatusOr<StoredHead> stored = co_await ReadHead(inspection.router, run.actor, inspection.deadline);
    if (!stored.ok()) co_return stored.status();
    run.through = stored->head.inbox().last();
  }
  for (const uint64_t number : run.numbers) {
    if (number > run.through) break;
    if (run.skipped == 0) run.error = co_await MoveDeadLetter(inspection, run.actor, number, discard);
    // One actor's full inbox must not hold up the others.
    if (run.skipped > 0 || ErrorOfCall(run.error).reason() == CallError::MAILBOX_FULL) {
      run.error = absl::OkStatus();
      ++run.skipped;
      continue;
    }
    if (!run.error.ok()) break;
    ++run.moved;
  }
  co_return run;
}

std::vector<LetterRun> RunsOf(const Page& page, const LetterCursor& cursor) {
  std::vector<LetterRun> runs;
  for (const PageEntry& row : page.entries) {
    const std::optional<std::string> name = ActorOfKey(row.key);
    if (!name.has_value()) continue;
    if (runs.empty() || runs.back().actor != *name) {
      runs.push_back({.actor = *name, .through = name == ActorOfKey(cursor.after) ? cursor.through : 0});
    }
    runs.back().numbers.push_back(SequenceOfKey(row.key));
  }
  return runs;
}

Task<api::ReplayDeadLettersResponse> ReplayLettersOfType(Inspection inspection, api::ReplayDeadLettersRequest request) {
  absl::StatusOr<LetterCursor> cursor = ParseLetterCursor(inspection, request.type(), request.page_token());
  if (!cursor.ok()) co_return cursor.status();
  if (!request.all() || request.number() != 0) {
    co_return absl::InvalidArgumentError("`type` needs `all`, because each actor numbers its own dead letters");
  }
  const absl::Status known = co_await CheckTypeKnown(inspection, request.type());
  if (!known.ok()) co_return known;
  const Instant last_step = inspection.Now() + inspection.TimeLeft() / 4;
  api::ReplayDeadLettersResponse response;
  do {
    const absl::StatusOr<Page> page =
        co_await ListLetterRows(inspection, request.type(), *cursor, kLettersPerReplayStep, /*keys_only=*/true);
    if (!page.ok()) co_return ReplayFailure(page.status(), response.count());
    std::vector<Future<LetterRun>> runs;
    for (LetterRun& run : RunsOf(*page, *cursor)) {
      runs.push_back(inspection.runtime.runner().Start(ReplayRun(inspection, std::move(run), request.discard()),
                                                       inspection.deadline));
    }
    absl::Status failure;
    for (Future<LetterRun>& pending : runs) {
      const absl::StatusOr<LetterRun> run = co_await std::move(pending);
      failure.Update(run.ok() ? run->error : run.status());
      if (!run.ok()) continue;
      response.set_count(response.count() + run->moved);
      response.set_skipped(response.skipped() + run->skipped);
      cursor->through = run->through;
    }
    if (!failure.ok()) co_return ReplayFailure(failure, response.count());
    cursor->MovePast(*page);
  } while (!cursor->ended && response.count() < kMaxPageEntries && inspection.Now() < last_step);
  response.set_next_page_token(cursor->Token());
  co_return response;
}

// A step's outcome and a timer come only once, so a run that has lost one would wait for it forever.
Task<absl::Status> CheckNoRunNeeds(Inspection inspection, std::string name, uint64_t number) {
  const std::string prefix = ActorKeys(name).InboxPrefix();
  ResultMemory memory{.auxiliary = true};
  const absl::StatusOr<std::vector<pb::QueuedMessage>> first =
      co_await ReadQueue(inspection.router, prefix, /*from=*/0, /*limit=*/1, inspection.deadline, &memory);
  if (!first.ok()) co_return first.status();
  // The owner refuses to skip any other message than the first.
  if (first->empty() || first->front().sequence() != number) co_return absl::OkStatus();
  const std::string& method = first->front().call().message();
  if (method != "step_done" && method != "wake") co_return absl::OkStatus();
  const absl::StatusOr<StoredHead> stored = co_await ReadHeadOfKnownType(inspection, name);
  if (!stored.ok()) co_return stored.status();
  const api::StoredPayload state = StoredPayloadOf(stored->head.state());
  if (!RunFromJson(name, state.json(), RunDetail::kSummary).ok()) co_return absl::OkStatus();
  co_return absl::FailedPreconditionError(
      absl::StrCat(QuotedExcerpt(name), " is a workflow's run, which cannot continue without its message ", method,
                   ": deploy a fix, or give the run up with troupe actor delete"));
}

Task<api::ReplayDeadLettersResponse> SkipFirstMessage(Inspection inspection, api::ReplayDeadLettersRequest request) {
  if (request.all() || request.number() != 0 || request.discard() || !request.type().empty()) {
    co_return absl::InvalidArgumentError("give `skip` with `actor` alone");
  }
  if (absl::Status valid = inspection.CheckActor(request.actor()); !valid.ok()) co_return valid;
  const absl::Status known = co_await CheckTypeKnown(inspection, request.actor());
  if (!known.ok()) co_return known;
  if (!inspection.runtime.hosts().IsDurable(TypeOfActor(request.actor())).value_or(true)) {
    co_return absl::FailedPreconditionError(QuotedExcerpt(request.actor()) + " is not durable, so it has no inbox");
  }
  const absl::Status needless = co_await CheckNoRunNeeds(inspection, request.actor(), request.skip());
  if (!needless.ok()) co_return needless;
  pb::OwnerCall call;
  call.set_kind(pb::OwnerCall::SKIP);
  call.mutable_call()->set_actor(request.actor());
  call.set_number(request.skip());
  const CallResult skipped = co_await CallOwner(inspection, std::move(call));
  if (!skipped.ok()) co_return ReplayFailure(skipped.status(), /*done=*/0);
  api::ReplayDeadLettersResponse response;
  response.set_count(skipped->json() == "true" ? 1 : 0);
  co_return response;
}

template <typename Request>
absl::Status CheckActorOrType(const Request& request) {
  if (request.type().empty() ? request.page_token().empty() : request.actor().empty()) return absl::OkStatus();
  return absl::InvalidArgumentError("give either `actor`, or `type` with an optional `page_token`");
}

}  // namespace

Task<api::ListDeadLettersResponse> Inspect(Inspection inspection, api::ListDeadLettersRequest request) {
  if (absl::Status valid = CheckActorOrType(request); !valid.ok()) co_return valid;
  const bool of_type = !request.type().empty();
  if (of_type && request.from() != 0) co_return absl::InvalidArgumentError("with `type`, use `page_token` for `from`");
  const auto list = of_type ? &ListLettersOfType : &ListLettersOfActor;
  absl::StatusOr<api::ListDeadLettersResponse> response = co_await list(inspection, request);
  if (!response.ok()) co_return response.status();
  if (response->dead_letters().empty()) {
    const std::string name = of_type ? request.type() : request.actor();
    const absl::Status known = co_await CheckTypeKnown(inspection, name);
    if (!known.ok()) co_return known;
    co_return *std::move(response);
  }
  std::vector<api::StoredPayload*> payloads;
  for (api::DeadLetterInfo& letter : *response->mutable_dead_letters()) {
    if (letter.message().json().empty()) payloads.push_back(letter.mutable_message());
  }
  co_await AddJson(inspection, response->dead_letters(0).actor(), payloads);
  co_return *std::move(response);
}

Task<api::ReplayDeadLettersResponse> Inspect(Inspection inspection, api::ReplayDeadLettersRequest request) {
  if (absl::Status valid = CheckActorOrType(request); !valid.ok()) co_return valid;
  if (request.skip() != 0) co_return co_await SkipFirstMessage(inspection, request);
  if (request.type().empty()) co_return co_await ReplayLettersOfActor(inspection, request);
  co_return co_await ReplayLettersOfType(inspection, request);
}

}  // namespace troupe::durable
