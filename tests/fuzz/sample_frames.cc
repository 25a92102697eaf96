#include <glog/logging.h>

#include <bit>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/replica/links/raft_frame.h"
#include "tests/fuzz/cluster_run.h"
#include "troupe/internal/v1/membership.pb.h"
#include "troupe/internal/v1/raft.pb.h"
#include "troupe/internal/v1/remote.pb.h"

namespace troupe::fuzz {
namespace {

namespace pb = internal::v1;

// Each function below adds a recorded frame under its kind, and any variants that are derived from it.
using AddSample = std::function<void(const std::string& kind, const std::string& frame)>;

void SampleControl(const std::string& bytes, const AddSample& add) {
  pb::SwimMessage message;
  CHECK(message.ParseFromString(bytes));
  add(std::string(pb::SwimMessage::descriptor()->FindFieldByNumber(message.body_case())->name()), bytes);
  if (message.has_join_answer()) {
    const pb::SwimJoinAnswer answer = message.join_answer();
    *message.mutable_sync()->mutable_table() = answer.table();
    add("sync", message.SerializeAsString());
  }
  if (!message.has_ping()) return;
  *message.mutable_ping_request()->mutable_target() = message.from();
  add("ping_request", message.SerializeAsString());
  message.mutable_nack()->set_seq(1);
  add("nack", message.SerializeAsString());
}

// `asked` holds the message names of earlier asks, by their numbers.
void SampleActors(const std::string& bytes, std::map<uint64_t, std::string>& asked, const AddSample& add) {
  pb::ActorFrame frame;
  CHECK(frame.ParseFromString(bytes));
  if (frame.has_answer()) {
    return add((frame.answer().code() == 0 ? "answer to " : "error for ") + asked[frame.answer().ask()], bytes);
  }
  if (!frame.has_deliver())
    return add(std::string(pb::ActorFrame::descriptor()->FindFieldByNumber(frame.kind_case())->name()), bytes);
  const pb::Deliver deliver = frame.deliver();
  asked[deliver.ask()] = deliver.message();
  add(deliver.message(), bytes);
  if (deliver.message() == "kv.GetContent") {
    frame.mutable_deliver()->set_message("kv.Distrust");
    add("kv.Distrust", frame.SerializeAsString());
  }
  *frame.mutable_watch()->mutable_actor() = deliver.to();
  add("watch", frame.SerializeAsString());
  *frame.mutable_terminated()->mutable_actor() = deliver.to();
  add("terminated", frame.SerializeAsString());
  *frame.mutable_stop()->mutable_actor() = deliver.to();
  add("stop", frame.SerializeAsString());
}

void SampleRaft(const std::string& bytes, const AddSample& add) {
  if (IsTermFrame(bytes)) return add("terms", bytes);
  const absl::StatusOr<RaftFrameContent> content = DecodeRaftFrame(kClusterId, bytes);
  CHECK(content.ok()) << content.status();
  const raft::Message& message = content->messages.begin()->second.messages.front();
  add(absl::StrCat("kind ", static_cast<int>(message.kind), message.entries.empty() ? "" : " with entries"), bytes);
}

void SampleBulk(const std::string& bytes, const AddSample& add) {
  pb::SnapshotFrame frame;
  CHECK(frame.ParseFromString(bytes));
  const std::string which = frame.from().empty() ? "first " : "later ";
  add(which + (frame.answer() ? "chunk" : "request"), bytes);
  if (frame.answer()) return;
  frame.set_piece_hash(1);
  add(which + "resumed request", frame.SerializeAsString());
}

}  // namespace

std::vector<SampleFrame> SampleFrames(Lane lane) {
  std::vector<SampleFrame> samples;
  std::set<std::pair<std::string, size_t>> seen;
  std::map<uint64_t, std::string> asked;
  const std::vector<std::string>& frames = RecordedFrames(lane);
  for (size_t position = 0; position < frames.size(); ++position) {
    // Frames of one kind and a similar size are much alike.
    const AddSample add = [&](const std::string& kind, const std::string& frame) {
      if (seen.emplace(kind, std::bit_width(frame.size())).second) samples.push_back({kind, position, frame});
    };
    switch (lane) {
      case Lane::kControl:
        SampleControl(frames[position], add);
        break;
      case Lane::kActors:
        SampleActors(frames[position], asked, add);
        break;
      case Lane::kRaft:
        SampleRaft(frames[position], add);
        break;
      case Lane::kBulk:
        SampleBulk(frames[position], add);
        break;
      case Lane::kBeats:
        add(absl::StrCat("heartbeat of ", frames[position].size(), " bytes"), frames[position]);
        break;
    }
  }
  return samples;
}

}  // namespace troupe::fuzz
