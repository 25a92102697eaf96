#include <glog/logging.h>

#include <utility>

#include "kvstore/replica/links/raft_frame.h"
#include "kvstore/storage/rows.h"
#include "tests/fuzz/cluster_run.h"
#include "tests/fuzz/targets.h"
#include "troupe/internal/v1/raft.pb.h"
#include "troupe/internal/v1/remote.pb.h"

namespace troupe::fuzz {
namespace {

// An input of a lane's target is a position among the recorded frames, followed by what to send there.
constexpr int kPositionBytes = 2;

std::string InputAt(size_t position, const std::string& bytes) {
  std::string input;
  AppendBigEndian(input, position, kPositionBytes);
  return input + bytes;
}

// Builds the frame to send from the recorded one and the input. Returns false to skip the input.
using MakeFrame = bool (*)(const std::string& recorded, std::string& bytes);

Target LaneTarget(std::string name, Lane lane, MakeFrame make_frame = nullptr) {
  const auto run = [lane, make_frame](const std::string& input) {
    if (input.size() < kPositionBytes) return false;
    const std::vector<std::string>& recorded = RecordedFrames(lane);
    const size_t position = ReadBigEndian(input.substr(0, kPositionBytes)) % recorded.size();
    std::string frame = input.substr(kPositionBytes);
    if (make_frame != nullptr && !make_frame(recorded[position], frame)) return false;
    return RunWithFrame(lane, position, frame);
  };
  const auto seeds = [lane] {
    std::vector<std::string> inputs;
    for (const SampleFrame& sample : SampleFrames(lane)) inputs.push_back(InputAt(sample.position, sample.frame));
    return inputs;
  };
  return {.name = std::move(name), .run = run, .seeds = seeds, .header_bytes = kPositionBytes};
}

// Exchanges `command` with the last log command of a Raft frame. Returns false if the frame has none.
bool SwapCommand(std::string& frame, std::string& command) {
  if (IsTermFrame(frame)) return false;
  internal::v1::RaftFrame parsed;
  CHECK(parsed.ParseFromString(frame.substr(1)));
  for (internal::v1::RaftMessage& message : *parsed.mutable_messages()) {
    for (int i = message.entries_size() - 1; i >= 0; --i) {
      raft::Entry entry = **DecodeEntry(raft::LogIndex(1), message.entries(i));
      if (entry.kind != raft::EntryKind::kCommand) continue;
      entry.data.swap(command);
      message.set_entries(i, EncodeEntry(entry));
      frame = frame.front() + parsed.SerializeAsString();
      return true;
    }
  }
  return false;
}

// Raft trusts its peers and aborts when one lies about terms or indexes, so only the command is replaced here. The
// target raft_frame covers the decoder of the rest.
Target LogCommandTarget() {
  Target target = LaneTarget("cluster_commands", Lane::kRaft, [](const std::string& recorded, std::string& bytes) {
    std::string command = std::exchange(bytes, recorded);
    return SwapCommand(bytes, command);
  });
  target.seeds = [] {
    std::vector<std::string> inputs;
    std::vector<std::string> frames = RecordedFrames(Lane::kRaft);
    for (size_t position = 0; position < frames.size(); ++position) {
      if (std::string command; SwapCommand(frames[position], command)) inputs.push_back(InputAt(position, command));
    }
    return inputs;
  };
  return target;
}

// A chunk tells Raft where in the log the snapshot was taken, and Raft trusts that too.
bool KeepsLogPosition(const std::string& recorded, std::string& bytes) {
  internal::v1::SnapshotFrame before;
  internal::v1::SnapshotFrame after;
  if (!before.ParseFromString(recorded) || !after.ParseFromString(bytes)) return true;
  const absl::StatusOr<AppliedPoint> real = DecodeApplied(before.applied());
  const absl::StatusOr<AppliedPoint> claimed = DecodeApplied(after.applied());
  return !claimed.ok() || (real.ok() && real->point == claimed->point);
}

Target ActorMessagesTarget() {
  const auto run = [](const std::string& frame) {
    const std::optional<absl::StatusCode> code = SendToLoneNode(frame);
    return code.has_value() && code != absl::StatusCode::kUnimplemented;
  };
  const auto seeds = [] {
    std::vector<std::string> frames;
    for (const SampleFrame& sample : SampleFrames(Lane::kActors)) {
      if (sample.kind == "kv.GetContent") continue;  // it would wait for a log entry that this node never gets
      internal::v1::ActorFrame frame;
      CHECK(frame.ParseFromString(sample.frame));
      if (frame.deliver().to().node_id().starts_with("n1")) frames.push_back(sample.frame);
    }
    return frames;
  };
  return {.name = "actor_messages", .run = run, .seeds = seeds};
}

}  // namespace

std::vector<Target> ClusterTargets() {
  return {ActorMessagesTarget(),
          LaneTarget("cluster_control", Lane::kControl),
          LaneTarget("cluster_actors", Lane::kActors),
          LaneTarget("cluster_heartbeats", Lane::kBeats),
          LogCommandTarget(),
          LaneTarget("cluster_snapshots", Lane::kBulk, KeepsLogPosition)};
}

}  // namespace troupe::fuzz
