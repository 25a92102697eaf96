#include "kvstore/replica/links/raft_frame.h"

#include <cstdint>
#include <limits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/storage/rows.h"
#include "troupe/internal/v1/raft.pb.h"

namespace troupe {
namespace {

using internal::v1::RaftFrame;
using internal::v1::RaftMessage;

constexpr char kVersion = 1;
constexpr char kTermFrame = 2;

template <typename Frame>
absl::Status ParseFrame(char kind, const std::string& cluster_id, std::string_view bytes, Frame& frame) {
  if (bytes.empty() || bytes.front() != kind) return absl::InvalidArgumentError("a frame of an unknown version");
  if (!frame.ParseFromArray(bytes.data() + 1, static_cast<int>(bytes.size() - 1))) {
    return absl::InvalidArgumentError("a malformed frame");
  }
  return frame.cluster_id() == cluster_id ? absl::OkStatus() : absl::InvalidArgumentError("a frame of another cluster");
}

void Set(const raft::Message& message, RaftMessage& out) {
  out.set_kind(static_cast<uint32_t>(message.kind));
  out.set_from(message.from.value());
  out.set_to(message.to.value());
  out.set_term(message.term.value());
  out.set_index(message.index.value());
  out.set_log_term(message.log_term.value());
  out.set_commit(message.commit.value());
  out.set_committed(message.committed.value());
  for (const raft::EntryPtr& entry : message.entries) out.add_entries(EncodeEntry(*entry));
  out.set_ok(message.ok);
  out.set_hint_index(message.hint_index.value());
  out.set_hint_term(message.hint_term.value());
  out.set_transfer(message.transfer);
  out.set_for_reads(message.for_reads);
  out.set_refuses_entries(message.refuses_entries);
  out.set_read_round(message.read_round);
  if (message.kind != raft::MessageKind::kSnapshot) return;
  ToProto(message.snapshot.at, *out.mutable_snapshot());
  out.set_snapshot_reference(message.snapshot.reference);
}

absl::StatusOr<raft::Message> Get(const RaftMessage& from) {
  if (from.kind() > static_cast<uint32_t>(raft::MessageKind::kTimeoutNow)) {
    return absl::InvalidArgumentError(absl::StrCat("a Raft message of kind ", from.kind()));
  }
  raft::Message message{.kind = static_cast<raft::MessageKind>(from.kind()),
                        .from = raft::ReplicaId(from.from()),
                        .to = raft::ReplicaId(from.to()),
                        .term = raft::Term(from.term()),
                        .index = raft::LogIndex(from.index()),
                        .log_term = raft::Term(from.log_term()),
                        .commit = raft::LogIndex(from.commit()),
                        .committed = raft::LogIndex(from.committed()),
                        .ok = from.ok(),
                        .hint_index = raft::LogIndex(from.hint_index()),
                        .hint_term = raft::Term(from.hint_term()),
                        .transfer = from.transfer(),
                        .for_reads = from.for_reads(),
                        .refuses_entries = from.refuses_entries(),
                        .read_round = from.read_round(),
                        .snapshot = {FromProto(from.snapshot()), from.snapshot_reference()}};
  message.entries.reserve(static_cast<size_t>(from.entries_size()));
  for (const std::string& row : from.entries()) {
    absl::StatusOr<raft::EntryPtr> entry = DecodeEntry(message.index + message.entries.size() + 1, row);
    if (!entry.ok()) return entry.status();
    message.entries.push_back(*std::move(entry));
  }
  return message;
}

}  // namespace

void EncodeReading(const ClockReading& reading, internal::v1::ShardClockReading& out) {
  out.set_term(reading.term.value());
  out.set_index(reading.index.value());
  out.set_time(reading.time);
  out.set_provisional(reading.provisional);
}

ClockReading DecodeReading(const internal::v1::ShardClockReading& reading) {
  return {raft::Term(reading.term()), raft::LogIndex(reading.index()), reading.time(), reading.provisional()};
}

size_t BytesOf(const raft::Message& message) {
  size_t bytes = 64;
  for (const raft::EntryPtr& entry : message.entries) bytes += entry->bytes();
  return bytes;
}

std::string EncodeRaftFrame(const std::string& cluster_id, uint64_t clock, const std::vector<ShardMessage>& messages) {
  RaftFrame frame;
  frame.set_cluster_id(cluster_id);
  frame.set_clock(clock);
  frame.set_uses_shard_clocks(true);
  for (const ShardMessage& message : messages) {
    RaftMessage& out = *frame.add_messages();
    out.set_shard(message.shard);
    Set(message.message, out);
    if (message.shard_clock.has_value()) EncodeReading(*message.shard_clock, *out.mutable_shard_clock());
  }
  std::string bytes(1, kVersion);
  (void)frame.AppendToString(&bytes);
  return bytes;
}

absl::StatusOr<RaftFrameContent> DecodeRaftFrame(const std::string& cluster_id, std::string_view bytes) {
  RaftFrame frame;
  if (absl::Status parsed = ParseFrame(kVersion, cluster_id, bytes, frame); !parsed.ok()) return parsed;
  RaftFrameContent content{.clock = frame.clock()};
  for (const RaftMessage& from : frame.messages()) {
    if (from.shard() > std::numeric_limits<ShardId>::max()) return absl::InvalidArgumentError("no such shard");
    absl::StatusOr<raft::Message> message = Get(from);
    if (!message.ok()) return message.status();
    RaftMessages& of_shard = content.messages[static_cast<ShardId>(from.shard())];
    of_shard.clock = frame.clock();
    if (from.has_shard_clock()) of_shard.shard_clock = DecodeReading(from.shard_clock());
    of_shard.messages.push_back(*std::move(message));
  }
  return content;
}

bool IsTermFrame(std::string_view frame) { return frame.starts_with(kTermFrame); }

std::string EncodeTermFrame(const std::string& cluster_id, const TermMessage& message) {
  internal::v1::TermFrame frame;
  frame.set_cluster_id(cluster_id);
  if (const auto* const request = std::get_if<TermRequest>(&message)) {
    frame.set_number(request->number);
    frame.set_version(request->known_version);
    frame.set_wants_commits(request->wants_commits);
  } else {
    const TermResponse& response = std::get<TermResponse>(message);
    frame.set_response(true);
    frame.set_number(response.number);
    frame.set_version(response.version);
    for (const auto& [shard, commit] : response.commits) {
      frame.add_led_shards(shard);
      frame.add_commits(commit.value());
    }
    if (response.terms.has_value()) {
      internal::v1::TermFrame::Table& table = *frame.mutable_table();
      for (const auto& [shard, entry] : *response.terms) {
        table.add_shards(shard);
        table.add_replicas(entry.replica.value());
        table.add_terms(entry.term.value());
      }
    }
  }
  std::string bytes(1, kTermFrame);
  (void)frame.AppendToString(&bytes);
  return bytes;
}

absl::StatusOr<TermMessage> DecodeTermFrame(const std::string& cluster_id, std::string_view bytes) {
  internal::v1::TermFrame frame;
  if (absl::Status parsed = ParseFrame(kTermFrame, cluster_id, bytes, frame); !parsed.ok()) return parsed;
  if (!frame.response()) return TermRequest{frame.number(), frame.version(), frame.wants_commits()};
  TermResponse response{frame.number(), frame.version()};
  if (frame.commits_size() != frame.led_shards_size()) {
    return absl::InvalidArgumentError("commit indexes whose lists differ in length");
  }
  for (int i = 0; i < frame.led_shards_size(); ++i) {
    if (frame.led_shards(i) > std::numeric_limits<ShardId>::max()) return absl::InvalidArgumentError("no such shard");
    response.commits[static_cast<ShardId>(frame.led_shards(i))] = raft::LogIndex(frame.commits(i));
  }
  if (!frame.has_table()) return response;
  const internal::v1::TermFrame::Table& table = frame.table();
  if (table.replicas_size() != table.shards_size() || table.terms_size() != table.shards_size()) {
    return absl::InvalidArgumentError("a term table whose lists differ in length");
  }
  ReplicaTerms& terms = response.terms.emplace();
  for (int i = 0; i < table.shards_size(); ++i) {
    if (table.shards(i) > std::numeric_limits<ShardId>::max()) return absl::InvalidArgumentError("no such shard");
    terms[static_cast<ShardId>(table.shards(i))] = {raft::ReplicaId(table.replicas(i)), raft::Term(table.terms(i))};
  }
  return response;
}

}  // namespace troupe
