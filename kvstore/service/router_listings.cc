// The router's admission of listings and scans.
#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "cluster/health/capacity.h"
#include "kvstore/service/router.h"
#include "kvstore/service/shards_unknown.h"

namespace troupe {
namespace {

constexpr size_t kMaxListingsWaiting = 1024;
// Listings of all shards may hold every place while one shard is down.
constexpr size_t kPlacesForOneShard = 4;
constexpr Capacity kWaitingListings{.what = "waiting listings",
                                    .remedy = "send fewer at once, or spread the clients over more nodes"};

}  // namespace

std::shared_ptr<void> Router::PlaceOfListing() {
  return {nullptr, [this](void*) { ListingEnded(); }};
}

Future<Page> Router::List(PageRequest request, Duration timeout) {
  if (!routes_.knows_shards()) return ResolvedFuture<Page>(ShardsUnknown());
  const Instant deadline = executor().Now() + timeout;
  auto [page, reply] = MakeFuture<Page>(executor(), deadline);
  if (const ShardId newest = request.shards.empty() ? 0 : std::ranges::max(request.shards); newest >= map().end()) {
    ConfirmShardCount(map().FirstSizeWith(newest), timeout)
        .Then([this, deadline, request = std::move(request),
               reply = std::move(reply)](const absl::StatusOr<ShardMap>& confirmed) mutable {
          if (!confirmed.ok()) return reply(confirmed.status());
          List(std::move(request), deadline - executor().Now()).Then(std::move(reply));
        });
    return std::move(page);
  }
  const bool one_shard = request.shards.size() == 1 || SlotOfPrefix(request.prefix).has_value();
  // A function that is kept must be one that can be copied.
  auto shared_reply = std::make_shared<Reply<Page>>(std::move(reply));
  auto begin = [this, deadline, request = std::move(request), shared_reply] {
    std::make_shared<KeyListing>(*this, request, PlaceOfListing())->Next(deadline, std::move(*shared_reply));
  };
  {
    MutexLock lock(mutex_);
    if (listings_ >= budget_.listings + (one_shard ? kPlacesForOneShard : 0)) {
      kWaitingListings.Report(listings_waiting_.size(), kMaxListingsWaiting);
      if (listings_waiting_.size() == kMaxListingsWaiting) {
        return ResolvedFuture<Page>(absl::ResourceExhaustedError("too many listings wait here; try again in a moment"));
      }
      listings_waiting_.push_back(std::move(begin));
      return std::move(page);
    }
    ++listings_;
  }
  begin();
  return std::move(page);
}

void Router::ListingEnded() {
  std::function<void()> next;
  {
    MutexLock lock(mutex_);
    if (listings_waiting_.empty() || listings_ > budget_.listings) {
      --listings_;
      return;
    }
    next = std::move(listings_waiting_.front());
    listings_waiting_.pop_front();
  }
  next();
}

absl::StatusOr<std::shared_ptr<KeyListing>> Router::BeginScan(PageRequest request) {
  if (!routes_.knows_shards()) return ShardsUnknown();
  request.holds_views = true;
  return std::make_shared<KeyListing>(*this, std::move(request), /*place=*/nullptr);
}

}  // namespace troupe
