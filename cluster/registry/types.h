// The entries, digests and deltas that registries exchange, and their limits.
#ifndef TROUPE_CLUSTER_REGISTRY_TYPES_H_
#define TROUPE_CLUSTER_REGISTRY_TYPES_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "actor/base/time.h"
#include "cluster/node_identity.h"

namespace troupe::registry {

// The most bytes of a name, a type, or a node's name or id.
inline constexpr size_t kMaxText = 255;
// The most names that one owner holds or has released within the last hour.
inline constexpr size_t kMaxEntries = 1'000'000;
inline constexpr size_t kMaxOwners = 10'000;
// The Lamport clock stops here, so that no peer can make it overflow. Claims at this time are ordered by node alone.
inline constexpr uint64_t kMaxLamport = uint64_t{1} << 62;
// Nodes tell each other of a released name for at least this long. A node that was cut off for longer gets everything
// anew.
inline constexpr Duration kTombstoneAge = absl::Hours(1);
// For this long a forgotten owner is not taken back from peers that have yet to forget it.
inline constexpr Duration kForgottenAge = absl::Hours(1);

// One run of one node. Another run is another owner, with entries of its own.
using Owner = NodeRun;

// Whether `run` replaces `other`, another run of the same node: it is the later one, or the one that membership lets
// stay.
inline bool Replaces(const Owner& run, const Owner& other) { return CompareRuns(run, other) > 0; }

// A claim to a name, or a tombstone, which says that the name was released. The owner gives each entry a version of its
// own; a name's newest entry replaces the one before.
struct Entry {
  std::string name;
  uint64_t version = 0;
  bool tombstone = false;
  // The fields below are empty in a tombstone.
  uint64_t actor = 0;
  std::string type;
  uint64_t lamport = 0;  // the time of the claim on the claimant's Lamport clock

  bool operator==(const Entry&) const = default;
};

// A summary of what is known of an owner: everything up to max_version, except the tombstones up to gc_version, which
// have been collected. While gc_version is above max_version, nodes that know more cannot use what is known here.
struct OwnerDigest {
  Owner owner;
  uint64_t max_version = 0;
  uint64_t gc_version = 0;

  bool operator==(const OwnerDigest&) const = default;
};

// All entries of an owner with versions above from_version and up to that of the last entry, ascending. The sender has
// collected tombstones up to gc_version.
struct Delta {
  Owner owner;
  uint64_t from_version = 0;
  uint64_t gc_version = 0;
  std::vector<Entry> entries;

  uint64_t to_version() const { return entries.empty() ? from_version : entries.back().version; }
};

// The least budget for deltas; smaller ones are raised to it. One delta with one entry of the longest texts takes this
// much.
inline constexpr size_t kMinDeltaBytes = 2 * kMaxText + 64 + 2 * kMaxText + 48;

// An upper bound for an entry's bytes on the wire: its texts, and numbers at their longest.
inline size_t WireBytes(const Entry& entry) { return entry.name.size() + entry.type.size() + 48; }
// An upper bound for the bytes of a delta without its entries.
inline size_t WireBytes(const Owner& owner) { return owner.name.size() + owner.id.size() + 64; }

}  // namespace troupe::registry

#endif  // TROUPE_CLUSTER_REGISTRY_TYPES_H_
