// The output of the core: what the node around it must save, send and be told of.
#ifndef TROUPE_CLUSTER_SWIM_EFFECTS_H_
#define TROUPE_CLUSTER_SWIM_EFFECTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/swim/message.h"

namespace troupe::swim {

// A change that the node around this core should know of. An event holds only facts; the words for operators are made
// elsewhere.
struct Event {
  enum class Kind {
    kJoined,   // a member is alive that was unknown, dead, left, or of an older generation
    kUpdated,  // same run, another address
    kSuspected,
    kRefuted,  // suspected before, alive now
    kDied,
    kLeft,
    kForgotten,  // nothing is known of the member any more
    kConflict,   // `other` has the name of this live member, and was refused; not each time is told
    kAdmitted,   // this node is in the cluster; `member` is this node itself, with the generation granted
    kRefused,    // this node may not join, or must not go on; `reason` says why. This is final
    kNoAnswer,   // none of `seeds` has let this node in so far; it goes on trying
    kForeign,    // `other`, which is of another cluster, answers in the place of `member`, which is gone
    kTaken,      // `other`, which is of another cluster, takes this node for its member with the name `words`
    kReplaced,   // `other` still runs in the cluster from which this one was recovered
    kDiverged,   // `other` and this node have seen different histories of one of their data directories; with
                 // kOutdated it is this node's, and `other` has no replicas
  };
  // Why this node is refused.
  enum class Reason {
    kNone,
    kSeedRefuses,  // `words` are the seed's
    kLaterRun,     // `other` is a later run of this node
    kNamesake,     // `other` is another node with this one's name, and outranks it
    kOutdated,     // `other` has seen a later state of this node's data directory
    kRecovered,    // `other` is in the cluster that a recovery has made of this one
    kAhead,        // this node has no replicas, and has seen later states of the storage nodes, such as `other`
  };
  Kind kind;
  Member member;
  Reason reason = Reason::kNone;
  std::optional<Node> other = std::nullopt;
  std::string accuser = {};  // for kSuspected and kDied: the node that has found that out
  // The last refusal, in the words of the seed that sent it: for kRefused by a seed, and for kNoAnswer if a seed has
  // refused. The driver adds why nodes cannot be reached, if the transport knows.
  std::string words = {};
  // The addresses that are asked. Empty: there is nobody to ask but this node itself.
  std::vector<std::string> seeds = {};
  // For kNoAnswer: the advertised addresses of the seeds that answer, but are in no cluster themselves.
  std::vector<std::string> unjoined_seeds = {};
};

struct Outgoing {
  std::string address;
  Message message;
};

// What the caller must do after each call, in this order: persist, then send, then tell of the events.
struct Effects {
  // This node's generation if it was raised, and its cluster's id if it was told one. Both must be durable before
  // anything is sent.
  std::optional<uint64_t> generation;
  std::optional<std::string> cluster_id;
  std::vector<Outgoing> messages;
  std::vector<Event> events;
  // The member that has just answered a probe, and how long that took.
  std::optional<std::pair<std::string, Duration>> round_trip;
};

// Counts since construction.
struct Counters {
  // Messages of another cluster, for another node, from this node itself, or against the rules; joins beyond the
  // limits; facts that are too far ahead.
  uint64_t dropped = 0;
  uint64_t probes = 0;
  uint64_t failed_probes = 0;
  uint64_t suspicions = 0;
  uint64_t refutations = 0;
};

}  // namespace troupe::swim

#endif  // TROUPE_CLUSTER_SWIM_EFFECTS_H_
