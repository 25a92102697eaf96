#include <glog/logging.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "cluster/membership/registry_wire.h"
#include "cluster/membership/swim_wire.h"
#include "cluster/registry/registry.h"
#include "cluster/swim/swim.h"
#include "cluster/transport/lane_hello.h"
#include "cluster/transport/lane_socket.h"
#include "kvstore/placement/cluster_map.h"
#include "kvstore/replica/commands/command.h"
#include "kvstore/replica/links/raft_frame.h"
#include "server/peer/link_wire.h"
#include "tests/fuzz/cluster_run.h"
#include "tests/fuzz/targets.h"
#include "troupe/internal/v1/link.pb.h"
#include "troupe/internal/v1/remote.pb.h"

namespace troupe::fuzz {
namespace {

std::vector<std::string> SamplesOf(Lane lane, std::string_view kind_prefix = "") {
  std::vector<std::string> frames;
  for (const SampleFrame& sample : SampleFrames(lane)) {
    if (sample.kind.starts_with(kind_prefix)) frames.push_back(sample.frame);
  }
  return frames;
}

std::array<int, 2> SocketPair() {
  std::array<int, 2> fds{};
  PCHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds.data()) == 0);
  return fds;
}

// The messages before the first error, when the socket is read `read_bytes` at a time.
std::vector<LaneMessage> ReadLane(std::string_view bytes, size_t read_bytes) {
  const auto [reader, writer] = SocketPair();
  PCHECK(send(writer, bytes.data(), bytes.size(), 0) == static_cast<ssize_t>(bytes.size()));
  close(writer);
  LaneSocket socket(reader);
  std::vector<char> buffer(read_bytes);
  std::vector<LaneMessage> messages;
  while (socket.Receive(buffer, messages).ok()) {
  }
  return messages;
}

// This does not use a whole transport, which would dial whatever address a hello names.
bool RunLane(const std::string& input) {
  if (!LaneOf(input.substr(0, kLaneGreetingBytes)).has_value()) return false;
  const std::string_view bytes = std::string_view(input).substr(kLaneGreetingBytes);
  const std::vector<LaneMessage> messages = ReadLane(bytes, bytes.size() + 1);
  const std::vector<LaneMessage> in_pieces = ReadLane(bytes, 1 + bytes.size() / 7);
  CHECK_EQ(messages.size(), in_pieces.size());
  bool has_hello = false;
  for (size_t i = 0; i < messages.size(); ++i) {
    CHECK(messages[i].kind == in_pieces[i].kind && messages[i].bytes == in_pieces[i].bytes);
    if (const std::optional<LaneHello> hello = LaneHello::Read(messages[i].bytes)) {
      CHECK_EQ(hello->Write(), messages[i].bytes);
      has_hello = true;
    }
  }
  return has_hello;
}

std::vector<LaneMessage> SampleLaneMessages() {
  return {{LaneMessage::Kind::kHello, LaneHello{"n2:7101", std::string(32, 'a'), "n2"}.Write()},
          {LaneMessage::Kind::kFrame, "a frame"},
          {LaneMessage::Kind::kFarewell, "a reason"},
          {LaneMessage::Kind::kWho, ""}};
}

std::vector<std::string> LaneSeeds() {
  const auto [reader, writer] = SocketPair();
  LaneSocket socket(writer);
  socket.AddGreeting(Lane::kActors);
  for (const LaneMessage& message : SampleLaneMessages()) socket.Add(message.kind, message.bytes);
  CHECK(socket.Flush());
  std::string bytes(1024, '\0');
  bytes.resize(static_cast<size_t>(recv(reader, bytes.data(), bytes.size(), 0)));
  close(reader);
  return {bytes};
}

// The reader is written by hand, so it is compared with the generated class.
bool RunLink(const std::string& input) {
  std::vector<LaneMessage> messages;
  if (!ReadLinkBatch(input, messages).ok()) return false;
  std::vector<std::string> frames;
  for (const LaneMessage& message : messages) {
    if (message.kind == LaneMessage::Kind::kFrame) frames.push_back(message.bytes);
    if (message.kind == LaneMessage::Kind::kHello) LaneHello::Read(message.bytes);
  }
  internal::v1::LinkBatch batch;
  if (batch.ParseFromString(input)) CHECK(std::ranges::equal(frames, batch.frames()));
  return !messages.empty();
}

std::vector<std::string> LinkSeeds() {
  LinkBatchWriter batch;
  for (const LaneMessage& message : SampleLaneMessages()) batch.Add(message.kind, message.bytes);
  return {std::string(batch.bytes())};
}

// The message goes to a member and to a node that is joining, and then their timers run.
bool RunSwim(const std::string& input) {
  const absl::StatusOr<swim::Message> message = DecodeSwimMessage(input);
  if (!message.ok()) return false;
  for (const bool joining : {false, true}) {
    const std::string name = joining ? "n2" : "n1";
    swim::Swim node({}, joining ? "" : kClusterId, {name, name + std::string(30, '0'), 1, name + ":7101"}, Random(1));
    swim::Effects effects;
    Instant now = Instant::FromNanos(1);
    node.Join(now, joining ? std::vector<std::string>{"n1:7101"} : std::vector<std::string>{}, effects);
    for (const Duration pause : {absl::Seconds(1), absl::Seconds(1), absl::Seconds(30)}) {
      node.Receive(now, *message, effects);
      now = now + pause;
      node.Tick(now, effects);
    }
  }
  return true;
}

bool RunRegistry(const std::string& input) {
  internal::v1::ActorFrame frame;
  if (!frame.ParseFromString(input)) return false;
  const auto active = [](const registry::Owner&) { return true; };
  registry::Registry names({"n1", "n1" + std::string(30, '0'), 1});
  CHECK(names.Claim("node/n2", 1, "type", Instant()).ok());
  for (const registry::Delta& delta : FromProto(frame.registry_deltas())) {
    names.Apply(delta);
    for (const registry::Entry& entry : delta.entries) names.Lookup(entry.name, active);
  }
  names.TakeLost(active);
  names.DeltasFor(FromProto(frame.registry_digest()), kMaxFrameBytes);
  names.DeltasFor(names.Digest(), kMaxFrameBytes);
  return frame.has_registry_deltas() || frame.has_registry_digest();
}

void DecodeLogEntry(const raft::Entry& entry) {
  const absl::StatusOr<LogCommand> command = DecodeCommand(entry.data);
  if (!command.ok()) return;
  CHECK_EQ(command->clock, StampOf(entry.data));
  for (const WriteKeys& request : command->requests) {
    for (const WriteKey& write : request.writes) DecodeClusterMap(write.value.value_or(""), 1).IgnoreError();
  }
}

bool RunRaftFrame(const std::string& input) {
  if (const absl::StatusOr<TermMessage> message = DecodeTermFrame(kClusterId, input); message.ok()) {
    CHECK(DecodeTermFrame(kClusterId, EncodeTermFrame(kClusterId, *message)).ok());
    return true;
  }
  const absl::StatusOr<RaftFrameContent> content = DecodeRaftFrame(kClusterId, input);
  if (!content.ok()) return false;
  std::vector<ShardMessage> messages;
  for (const auto& [shard, of_shard] : content->messages) {
    for (const raft::Message& message : of_shard.messages) {
      for (const raft::EntryPtr& entry : message.entries) DecodeLogEntry(*entry);
      messages.push_back({shard, message, of_shard.shard_clock});
    }
  }
  CHECK(DecodeRaftFrame(kClusterId, EncodeRaftFrame(kClusterId, content->clock, messages)).ok());
  return true;
}

}  // namespace

std::vector<Target> DecoderTargets() {
  return {{.name = "lane", .run = RunLane, .seeds = LaneSeeds, .protobuf = false},
          {.name = "link", .run = RunLink, .seeds = LinkSeeds, .protobuf = false},
          {.name = "swim", .run = RunSwim, .seeds = [] { return SamplesOf(Lane::kControl); }},
          {.name = "registry", .run = RunRegistry, .seeds = [] { return SamplesOf(Lane::kActors, "registry"); }},
          {.name = "raft_frame", .run = RunRaftFrame, .seeds = [] { return SamplesOf(Lane::kRaft); }}};
}

}  // namespace troupe::fuzz
