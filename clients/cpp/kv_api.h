// The calls that a cluster offers to programs, in plain structs: those of troupe.kv.v1, troupe.cluster.v1 and
// troupe.actor.v1. Client makes them over the network; a test brings a class of its own.
//
//   Errors:  the codes of the .proto files. The functions at the end tell from a status what its code alone cannot say.
//   Waiting: calls about single keys and batches return at once, with a Future: Wait() blocks, Then(callback) does not,
//            and an actor may co_await it. All others block. Each ends by `timeout` from now, a write after a minute at
//            most.
#ifndef TROUPE_CLIENTS_CPP_KV_API_H_
#define TROUPE_CLIENTS_CPP_KV_API_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "actor/message/future.h"
#include "clients/cpp/backup_api.h"
#include "kvstore/keyspace/condition.h"

namespace troupe {

namespace kv::v1 {
class KeyState;
}

struct SetOptions {
  Condition condition = {};
  bool return_previous = false;  // asks for the key as it was
  absl::Duration ttl = {};       // the key ends so long after the write; zero for never
  uint64_t lease = 0;            // attaches the key to this lease instead (lease_api.h)
};

// How new an answer must be. Without any of the two the read is linearizable: it sees every write that was answered
// before it was called. Otherwise any copy may serve it.
struct ReadOptions {
  std::optional<absl::Duration> max_age = std::nullopt;  // an answer that is no older will do; infinite for any
  bool session = false;                                  // the client sees its own writes, and never goes back in time
};

class KvApi {
 public:
  using Condition = troupe::Condition;

  // A key with its last write, as it was when its shard had this revision.
  struct KeyValue {
    std::string key;
    std::string value;
    uint64_t version = 0;
    uint32_t shard = 0;
    uint64_t revision = 0;
    absl::Duration ttl = {};  // the time that the key has left; zero if it has no end
    uint64_t lease = 0;       // the lease that the key is attached to; 0 for none
  };

  // The present state of a key, which comes with NOT_FOUND and FAILED_PRECONDITION. `value` is left out when it has
  // more than 1,024 bytes.
  struct KeyState {
    bool exists = false;
    uint64_t version = 0;
    std::string value;
    uint64_t value_size = 0;
    uint32_t shard = 0;
    uint64_t revision = 0;

    bool value_left_out() const { return value.size() != value_size; }
  };

  struct Written {
    uint64_t version = 0;  // 0 if a key was removed
    uint32_t shard = 0;
    uint64_t revision = 0;
    std::optional<KeyState> previous = std::nullopt;  // if it was asked for
  };

  struct Incremented {
    int64_t value = 0;
    uint64_t version = 0;
    uint32_t shard = 0;
    uint64_t revision = 0;
  };

  // What a batch does to one key. Without a value the key is removed.
  struct Write {
    std::string key;
    std::optional<std::string> value;
    Condition condition = {};
    absl::Duration ttl = {};  // as in SetOptions
  };

  struct Deleted {
    bool existed = false;
    uint32_t shard = 0;
    uint64_t revision = 0;
  };

  // Restricts and orders the keys of a prefix.
  struct KeyRange {
    std::string from = {};  // the lowest key, included; empty for no bound
    std::string to = {};    // all keys are below this one; empty for no bound
    bool reverse = false;   // gives the same keys in descending order

    bool operator==(const KeyRange&) const = default;
  };

  struct ListQuery {
    std::string prefix;
    // The most entries of the page; 0 leaves it to the server, which gives 100.
    uint32_t page_size = 0;
    // The token that came with the previous page of the same prefix and range; empty for the first page.
    std::string page_token;
    bool keys_only = false;
    KeyRange range = {};
  };

  struct ListPage {
    std::vector<KeyValue> entries;
    // The token for the next page; empty when this page is the last.
    std::string next_page_token;
  };

  struct ScanQuery {
    std::string prefix;
    std::string after;  // begins after this key; in reverse, below it
    bool keys_only = false;
    KeyRange range = {};
    // Reads all shards at one point in time. Such a scan cannot resume: if it is interrupted after its first key, it
    // fails with ABORTED.
    bool snapshot = false;
  };

  struct Problem {
    std::string summary;
    std::string remedy;
  };

  struct NodeView {
    std::string name;
    std::string node_id;
    uint64_t generation = 0;
    std::string address;
    std::string version;
    absl::Duration uptime;
    // The node's data directory; empty when the node keeps its data in memory.
    std::string data_dir;
    uint32_t format = 0;
    // "off", "transitional" or "required".
    std::string tls_mode;
  };

  struct ClusterStatus {
    std::string cluster_id;
    bool healthy = false;
    std::vector<Problem> problems;
    // The node that answered.
    NodeView node;
    // The nodes that have not left, and how many of them are alive.
    uint32_t nodes = 0;
    uint32_t nodes_alive = 0;
    uint32_t nodes_may_fail = 0;
    uint32_t shards = 0;
    uint32_t shards_serving = 0;
    uint32_t copies_per_shard = 0;
    uint64_t approximate_keys = 0;
    uint64_t approximate_bytes = 0;
    uint64_t actors = 0;
    uint64_t actor_restarts = 0;
    uint64_t dead_letters = 0;
    // See GetStatusResponse in cluster.proto.
    bool balanced = false;
    uint32_t under_replicated_shards = 0;
    uint32_t moves_active = 0;
    uint32_t moves_planned = 0;
    bool rebalancing_paused = false;
    uint32_t replication_factor = 0;
    uint32_t cluster_version = 0;
    uint32_t supported_cluster_version = 0;
    // These need attention, but do not affect `healthy`.
    std::vector<Problem> warnings;
    // The transactions across shards that hold locks, counted once in each of their shards.
    uint64_t transaction_locks = 0;
    uint64_t requests_waiting_for_locks = 0;
    absl::Duration oldest_transaction_lock = {};
    // The number of shards when all splits are done, and until then the state of the current split.
    uint32_t wanted_shards = 0;
    std::string split = {};
    // The keys in etcd keyspaces, which approximate_keys leaves out.
    uint64_t keyspace_keys = 0;
    // The disk space of past changes for watches and backups, which approximate_bytes leaves out.
    uint64_t history_bytes = 0;
    // None if no backup to a repository has run.
    std::optional<BackupApi::Progress> backup = std::nullopt;
  };

  struct MemberView {
    std::string name;
    // "alive", "suspect", "dead", "left"; "unknown" when the server is newer than this library.
    std::string state;
    std::string address;
    std::string node_id;
    uint64_t generation = 0;
    uint64_t incarnation = 0;
    // The time that the member has been in this state, as seen by the node that answered.
    absl::Duration since;
    // Whether the node is drained, so that it leads no shards.
    bool drained = false;
  };

  struct MemberList {
    std::vector<MemberView> members;
    // The name of the node that answered, whose view this is.
    std::string asked;
  };

  struct ShardView {
    uint32_t id = 0;
    uint32_t first_slot = 0;
    uint32_t last_slot = 0;
    // The node that serves the shard; empty when none does.
    std::string leader;
    std::vector<std::string> copies;
    uint64_t revision = 0;
    bool serving = false;
    // How many entries of its log the copy that is furthest behind lacks, as the leader knows.
    uint64_t entries_behind = 0;
    // The estimated disk space of one replica, and the part of it that is the history of watches.
    uint64_t size_bytes = 0;
    uint64_t history_bytes = 0;
  };

  struct ShardMapView {
    uint64_t epoch = 0;
    std::vector<ShardView> shards;
  };

  // See MessageType in actor.proto.
  struct MessageView {
    std::string name;
    std::string reply;
    std::string json_template;
  };

  struct ActorView {
    uint64_t id = 0;
    std::string name;
    std::string type;
    std::string node;
    // "starting", "running", "restarting", "stopping"; "unknown" when the server is newer than this library.
    std::string state;
    uint64_t parent_id = 0;
    uint32_t mailbox_depth = 0;
    uint32_t mailbox_capacity = 0;
    uint64_t handled = 0;
    uint32_t restarts = 0;
    std::string last_failure;
    std::vector<MessageView> messages = {};  // empty unless the application exposes the actor
  };

  struct ActorQuery {
    // The prefix of the wanted actors' names. An empty one stands for all actors, even those without a name.
    std::string name_prefix;
    // The name of the node whose actors are wanted; empty for all nodes.
    std::string node;
    // The token that came with the previous page of the same query; empty for the first page.
    std::string page_token;
  };

  struct ActorPage {
    std::vector<ActorView> actors;
    std::string next_page_token;
    // The nodes whose actors are missing because they could not be asked.
    std::vector<std::string> unreachable_nodes;
  };

  // The calls of one kind that clients made to a node in the last second.
  struct CallRate {
    double per_second = 0;
    double p50_ms = 0;
    double p99_ms = 0;
  };

  struct NodeLoad {
    std::string name;
    // Why the node could not be asked. If this is empty, the rest is its answer.
    std::string error;
    absl::Duration uptime;
    CallRate reads;
    CallRate writes;
    double failed_per_second = 0;
    uint64_t actors = 0;
    uint64_t actor_restarts = 0;
  };

  struct EventView {
    std::string node;
    uint64_t number = 0;
    absl::Time time;
    // As in "member" or "actor_failed"; "unknown" when the server is newer than this library.
    std::string kind;
    std::string subject;
    std::string text;
  };

  struct EventQuery {
    // The name of the node whose events are wanted; empty for all nodes.
    std::string node;
    uint32_t page_size = 0;
    // The token that came with the page before; empty for the latest events.
    std::string page_token;
  };

  struct EventPage {
    std::vector<EventView> events;
    // For what comes after these events, now or later.
    std::string next_page_token;
    std::vector<std::string> unreachable_nodes;
  };

  virtual ~KvApi() = default;

  static constexpr absl::Duration kTimeout = absl::Seconds(5);

  virtual Future<KeyValue> Get(std::string_view key, absl::Duration timeout = kTimeout,
                               const ReadOptions& options = {}) = 0;
  virtual Future<Written> Set(std::string_view key, std::string_view value, const SetOptions& options = {},
                              absl::Duration timeout = kTimeout) = 0;
  virtual Future<Deleted> Delete(std::string_view key, const Condition& condition = {},
                                 absl::Duration timeout = kTimeout) = 0;
  // Adds to a whole number; a key that does not exist counts as 0.
  virtual Future<Incremented> Increment(std::string_view key, int64_t by = 1, absl::Duration timeout = kTimeout) = 0;
  // Like Increment. If the call creates the key, the key expires after `ttl`; an existing key keeps its TTL.
  // Subclasses that do not override it fail with UNIMPLEMENTED.
  virtual Future<Incremented> IncrementWithTtl(std::string_view key, int64_t by, absl::Duration ttl,
                                               absl::Duration timeout = kTimeout);
  // Changes when a key ends, and nothing else: after `ttl` from now, or never if that is zero. kNotFound if there is no
  // such key.
  virtual Future<Written> SetTtl(std::string_view key, absl::Duration ttl, absl::Duration timeout = kTimeout) = 0;
  // Gives an entry for each key, in their order; none for a key that does not exist.
  virtual Future<std::vector<std::optional<KeyValue>>> BatchGet(const std::vector<std::string>& keys,
                                                                absl::Duration timeout = kTimeout) = 0;
  // Like BatchGet, but reads up to 1,000 keys at one point in time, and does not report their leases. OUT_OF_RANGE if
  // the values exceed 2 MiB. Subclasses that do not override it fail with UNIMPLEMENTED.
  virtual Future<std::vector<std::optional<KeyValue>>> GetTogether(const std::vector<std::string>& keys,
                                                                   absl::Duration timeout = kTimeout);
  // Does all writes or none.
  virtual Future<std::vector<Written>> WriteTogether(std::vector<Write> writes, absl::Duration timeout = kTimeout) = 0;
  // Does each write for itself, and tells how each has ended.
  virtual Future<std::vector<absl::StatusOr<Written>>> WriteEach(std::vector<Write> writes,
                                                                 absl::Duration timeout = kTimeout) = 0;

  virtual absl::StatusOr<ListPage> List(const ListQuery& query, absl::Duration timeout) = 0;
  // Calls `each` with the keys in order, until it returns false. `timeout` is for each message of the node.
  virtual absl::Status Scan(const ScanQuery& query, const std::function<bool(KeyValue)>& each,
                            absl::Duration timeout) = 0;
  // Counts the keys that Scan would give. `on_progress` may be null, and gets the count so far.
  virtual absl::StatusOr<uint64_t> Count(const ScanQuery& query, const std::function<void(uint64_t)>& on_progress,
                                         absl::Duration timeout) = 0;

  virtual absl::StatusOr<ClusterStatus> GetStatus(absl::Duration timeout) = 0;
  virtual absl::StatusOr<MemberList> ListMembers(absl::Duration timeout) = 0;
  // Makes all nodes forget one that is dead.
  virtual absl::Status ForgetMember(const std::string& name, absl::Duration timeout) = 0;
  virtual absl::StatusOr<ShardMapView> GetShardMap(absl::Duration timeout) = 0;
  virtual absl::StatusOr<ActorPage> ListActors(const ActorQuery& query, absl::Duration timeout) = 0;
  virtual absl::StatusOr<std::vector<NodeLoad>> DescribeNodes(absl::Duration timeout) = 0;
  virtual absl::StatusOr<EventPage> ListEvents(const EventQuery& query, absl::Duration timeout) = 0;

  virtual BackupApi& backup() = 0;
};

// The state of the key that a NOT_FOUND or FAILED_PRECONDITION is about; none when the status carries none.
std::optional<KvApi::KeyState> KeyStateOf(const absl::Status& status);
KvApi::KeyState FromWire(const kv::v1::KeyState& wire);
absl::Status WithKeyState(absl::Status status, const KvApi::KeyState& state);

// The names of the nodes that a shard lacks for a majority; empty if that is not the reason.
std::vector<std::string> MissingNodesOf(const absl::Status& status);

// Whether no endpoint could be reached, so that nothing was sent. Any other UNAVAILABLE comes from a node, or from a
// connection that broke.
bool NoNodeAnswered(const absl::Status& status);
absl::Status NoNodeAnsweredError(std::string_view message);

// Whether a write that ended with this status may have been done all the same.
bool OutcomeUnknown(const absl::Status& status);
// The UNAVAILABLE of a connection that broke while the answer was awaited.
absl::Status ConnectionLostError(std::string_view message);

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_KV_API_H_
