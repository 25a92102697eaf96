// How the content of copies is compared, and read for a backup.
//
// An entry of the log marks a place. Each copy takes the hashes of its buckets as they are right after that entry, so
// they must be equal, however far apart the copies are.
#include <iterator>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/command.h"
#include "kvstore/replica/replica.h"

namespace troupe {
namespace {

// Older places are forgotten.
constexpr size_t kMostPlaces = 4;
constexpr size_t kMostWaiting = 16;

absl::StatusOr<CopyContent> HashAll(StateView& view, SlotRange slots) {
  CopyContent content{.first_bucket = slots.first / kSlotsPerBucket};
  for (int bucket = content.first_bucket; bucket <= slots.last / kSlotsPerBucket; ++bucket) {
    const absl::StatusOr<ContentHash> hash = HashBucket(view, bucket);
    if (!hash.ok()) return hash.status();
    content.buckets.push_back(*hash);
  }
  return content;
}

absl::Status NoHashesOf(ShardId shard, raft::LogIndex index) {
  return absl::UnavailableError(
      absl::StrCat("the copy of ", ShardName(shard), " here has no hashes of entry ", index.value()));
}

}  // namespace

void Replica::Handle(MarkContent, Reply<uint64_t> reply, Context& context) {
  EndRest();
  if (!raft_.has_value() || raft_->role() != raft::Role::kLeader) {
    return reply(absl::UnavailableError(absl::StrCat(ShardName(shard_), " is led by another node")));
  }
  const raft::Proposed proposed = raft_->Propose(EncodeContentMark(host_.shard_clock->Now(context.Now())));
  if (proposed.refusal != raft::Refusal::kNone) {
    return reply(absl::UnavailableError(absl::StrCat(ShardName(shard_), " takes no entry just now")));
  }
  reply(proposed.index.value());
  Work(context);
}

void Replica::TakeHashes(Context& context) {
  const raft::LogIndex index = applied_.point.index;
  while (hashes_.size() >= kMostPlaces && hashes_.begin()->first < index) hashes_.erase(hashes_.begin());
  hashes_[index].taken = true;
  // The view is taken now, before another entry changes the state. For that nothing has to be read.
  absl::StatusOr<std::unique_ptr<StateView>> view = host_.disk.states.OpenView(state_);
  if (!view.ok()) {
    hashes_.erase(index);
    (void)Condemn(view.status(), context);
    return;
  }
  context.RunBlocking(
      [view = std::shared_ptr<StateView>(*std::move(view)), slots = slots_] { return HashAll(*view, slots); },
      [this, context, index](absl::StatusOr<CopyContent> content) mutable {
        const auto taken = hashes_.find(index);
        if (taken == hashes_.end()) return;
        for (Reply<CopyContent>& reply : taken->second.waiting) reply(content);
        taken->second.waiting.clear();
        if (content.ok()) {
          taken->second.content = *std::move(content);
          return;
        }
        hashes_.erase(taken);
        (void)Condemn(content.status(), context);
      });
}

// The state has come from another copy, past places for whose hashes somebody waits.
void Replica::RefuseMissedHashes() {
  for (auto place = hashes_.begin(); place != hashes_.end() && place->first <= applied_.point.index;) {
    const auto next = std::next(place);
    if (!place->second.taken) {
      for (Reply<CopyContent>& reply : place->second.waiting) reply(NoHashesOf(shard_, place->first));
      hashes_.erase(place);
    }
    place = next;
  }
}

void Replica::Handle(GetContent get, Reply<CopyContent> reply, Context&) {
  const raft::LogIndex index(get.index);
  const auto known = hashes_.find(index);
  if (known != hashes_.end() && known->second.content.has_value()) return reply(*known->second.content);
  // This copy may be behind, and come to the place yet.
  if (known == hashes_.end() && index <= applied_.point.index) return reply(NoHashesOf(shard_, index));
  Hashes& place = hashes_[index];
  if (place.waiting.size() >= kMostWaiting) place.waiting.clear();  // their callers have given up long ago
  place.waiting.push_back(std::move(reply));
  // The furthest place is the least likely to be reached.
  if (hashes_.size() > 2 * kMostPlaces) hashes_.erase(std::prev(hashes_.end()));
}

void Replica::Handle(ReadBucketPart read, Reply<BucketPart> reply, Context& context) {
  const auto held = views_.find(read.view);
  if (held == views_.end()) {
    return reply(absl::AbortedError("the moment that was read is held no longer; begin the shard again"));
  }
  held->second.second = context.Now();
  context.RunBlocking(
      [view = held->second.first, read = std::move(read)]() -> absl::StatusOr<BucketPart> {
        if (read.known_hash.has_value() && read.after.empty()) {
          const absl::StatusOr<ContentHash> hash = HashBucket(*view, read.bucket);
          if (!hash.ok()) return hash.status();
          if (hash->hash == *read.known_hash) return BucketPart{.same = true};
        }
        absl::StatusOr<StateView::Piece> piece =
            ReadBucket(*view, read.bucket, PlaceOf(read.bucket, read.after), kMaxPageBytes);
        if (!piece.ok()) return piece.status();
        return BucketPart{.records = std::move(piece->records), .more = !piece->next.empty()};
      },
      [this, context, reply = std::move(reply)](absl::StatusOr<BucketPart> part) mutable {
        const bool condemned = !part.ok() && Condemn(part.status(), context);
        if (part.ok()) part->clock = host_.shard_clock->Now(context.Now());
        reply(condemned ? absl::StatusOr<BucketPart>(DamagedHere()) : std::move(part));
      });
}

}  // namespace troupe
