// A compact model of a SWIM member, for simulating clusters whose real member tables would not fit in memory.
//
// It follows cluster/swim in probes, indirect probes, nacks, local health, suspicions, refutation, the gossip queue and
// table exchanges. It knows no joins, restarts or departures, and does not contact dead members. Members are numbers,
// and what it knows of one takes two bytes.
#ifndef TROUPE_BENCH_CLUSTER_SWIM_MODEL_H_
#define TROUPE_BENCH_CLUSTER_SWIM_MODEL_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "actor/base/random.h"
#include "cluster/swim/config.h"
#include "cluster/swim/message.h"
#include "cluster/swim/suspicion.h"

namespace troupe {

using MemberId = uint16_t;

struct ModelUpdate {
  MemberId member = 0;
  uint8_t incarnation = 0;
  swim::State state = swim::State::kAlive;
  MemberId accuser = 0;
};

struct ModelMessage {
  enum class Kind : uint8_t { kPing, kPingRequest, kAck, kNack, kGossip, kSync, kSyncAnswer };

  Kind kind = Kind::kGossip;
  MemberId to = 0;
  uint64_t seq = 0;
  MemberId target = 0;  // for kPingRequest
  MemberId from = 0;
  uint8_t incarnation = 0;
  // Gossip, or a table. Entries that are still in their initial state are left out, since they change nothing.
  std::vector<ModelUpdate> updates;
};

struct ModelEffects {
  std::vector<ModelMessage> messages;
  std::vector<MemberId> deaths;
};

class ModelMember {
 public:
  // The protocol's periods and timeouts are multiples of this.
  static constexpr Duration kTickInterval = absl::Milliseconds(100);

  // At first all `members` are alive. `config` and `effects` must outlive the member.
  ModelMember(const swim::Config& config, MemberId self, size_t members, Random random, ModelEffects& effects);

  void Tick(Instant now);
  void Receive(Instant now, const ModelMessage& message);

  uint64_t refutations() const { return table_[self_].incarnation; }

 private:
  struct Entry {
    uint8_t incarnation = 0;
    swim::State state = swim::State::kAlive;
  };
  struct Rumor {
    ModelUpdate update;
    uint16_t sent = 0;
    uint32_t number = 0;
  };
  struct Suspect {
    swim::Suspicion suspicion;
    Instant deadline;
  };
  struct Probe {
    uint64_t seq = 0;
    MemberId target = 0;
    Instant timeout;
    int silent_helpers = 0;
  };
  struct Relay {
    uint64_t seq = 0;
    uint64_t origin_seq = 0;
    MemberId origin = 0;
    Instant nack_at;
    Instant end;
  };

  void TickProbe();
  void OnAck(uint64_t seq);
  void Learn(const ModelUpdate& update);
  void Accept(const ModelUpdate& update);
  void Enqueue(const ModelUpdate& update, bool replaces);
  void Send(ModelMessage message);
  void SendTable(ModelMessage::Kind kind, MemberId to);
  MemberId PickPeer();
  ModelUpdate UpdateAbout(MemberId member) const;
  void AddHealth(int delta);

  const swim::Config& config_;
  const MemberId self_;
  const int retransmit_limit_;
  Random random_;
  ModelEffects& effects_;
  Instant now_;
  std::vector<Entry> table_;
  std::map<MemberId, Suspect> suspects_;
  std::vector<Rumor> queue_;  // the least sent, and of those the newest, is last
  uint32_t rumors_ = 0;
  int health_ = 0;
  uint64_t next_seq_ = 0;
  std::optional<Probe> probe_;
  std::vector<Relay> relays_;
  Instant next_probe_;
  Instant next_gossip_;
  Instant next_sync_;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_CLUSTER_SWIM_MODEL_H_
