// Scans a shard for its ShardCensus: when the term begins, and while the counts are inexact. It tells the catalog which
// types have stored actors, and has the suspended ones checked again when their hosts change.
// Once in each term, it has the owner load the actors whose messages are stuck, so that the census has them.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_CENSUS_TAKER_H_
#define TROUPE_DURABLE_ACTORS_OWNER_CENSUS_TAKER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "actor/actor.h"
#include "durable/actors/activation/host_backoff.h"
#include "durable/actors/owner/owner_table.h"
#include "durable/actors/owner/shard_census.h"
#include "kvstore/keyspace/record.h"

namespace troupe::durable {

struct CensusInexact {};
struct CensusTick {};

class CensusTaker : public Actor<CensusTaker> {
 public:
  CensusTaker(const OwnerEnv* env, ShardId shard, std::shared_ptr<ShardCensus> census, Address<ShardOwner> owner)
      : env_(*env), shard_(shard), census_(std::move(census)), owner_(std::move(owner)) {}

  void Started(Context& context) { context.self().Tell(CensusTick{}); }
  void Handle(CensusInexact, Context& context);
  Task<> Handle(CensusTick, Context& context);

 private:
  Task<absl::Status> Count();
  // Adds the rows with this prefix, but skips the rest of a type once it has read `most` of them. Gives the number that
  // it has read of each type.
  Task<std::map<std::string, size_t>> CountRows(std::string prefix, size_t most, ShardCensus::Rows& rows);
  // If the page ends in a large inbox, counts its rest by the head. Gives the key after which the scan continues.
  Task<std::string> SkipLargeInbox(std::string last_key, ShardCensus::Rows& rows);
  Task<absl::Status> WakeSuspended(std::string type);
  Task<absl::Status> WakeOrUnmark(KeyRecord row);
  // Searches one page of the queues' rows, so that a large backlog is read at a limited rate.
  Task<absl::Status> SearchStuck();
  Task<absl::Status> WakeIfStuck(std::string actor, uint64_t min_revision);
  // An empty one if the row is missing or damaged.
  Task<pb::ActorHead> ScanHead(std::string actor, uint64_t min_revision) const;
  Task<ScanResult> ScanKeys(const std::string& prefix, const std::string& after, size_t limit) const;

  const OwnerEnv& env_;
  const ShardId shard_;
  const std::shared_ptr<ShardCensus> census_;
  const Address<ShardOwner> owner_;
  bool ticking_ = true;
  bool has_counted_ = false;
  // The key after which SearchStuck continues; none once it has finished.
  std::optional<std::string> search_after_ = kQueueRows;
  // The census at the last tick.
  uint64_t writes_ = 0;
  uint64_t revision_ = 0;
  Instant counted_at_;
  // When the suspended actors of each type were last woken.
  struct Checked {
    HostsVersion hosts = kNoHosts;
    int64_t actors = 0;
    Instant time;
  };
  std::map<std::string, Checked> checked_;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_OWNER_CENSUS_TAKER_H_
