#include "kvstore/etcd/range_assembly.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "kvstore/etcd/model/limits.h"

namespace troupe::etcd {
namespace {

using etcdserverpb::RangeRequest;

constexpr int64_t kAllItems = std::numeric_limits<int64_t>::max();

size_t BytesOfItem(const etcdserverpb::KeyValue& item) {
  return item.key().size() + item.value().size() + kItemOverheadBytes;
}

bool SortsBefore(RangeRequest::SortTarget target, const etcdserverpb::KeyValue& a, const etcdserverpb::KeyValue& b) {
  switch (target) {
    case RangeRequest::VERSION:
      return a.version() < b.version();
    case RangeRequest::CREATE:
      return a.create_revision() < b.create_revision();
    case RangeRequest::MOD:
      return a.mod_revision() < b.mod_revision();
    case RangeRequest::VALUE:
      return a.value() < b.value();
    default:
      return a.key() < b.key();
  }
}

}  // namespace

RangeAssembly::RangeAssembly(const RangeRequest& request, CountCache& counts)
    : request_(request), counts_(counts), limit_(request.limit() > 0 ? request.limit() : kAllItems) {
  query_.set_key(request.key());
  query_.set_range_end(request.range_end());
  query_.set_revision(std::max<int64_t>(request.revision(), 0));
  query_.set_keys_only(request.keys_only() && request.sort_target() != RangeRequest::VALUE);
  query_.set_min_mod_revision(request.min_mod_revision());
  query_.set_max_mod_revision(request.max_mod_revision());
  query_.set_min_create_revision(request.min_create_revision());
  query_.set_max_create_revision(request.max_create_revision());
  // A request with a revision probably continues a list, whose count is cached.
  query_.set_count_rest(request.count_only() || query_.revision() == 0);
  if (request.count_only()) return;
  // One item beyond the limit decides `more`. Given a target but no order, etcd sorts only that many.
  const bool stops_early = IsInKeyOrder() || (request.sort_order() == RangeRequest::NONE && !IsFiltered());
  query_.set_max_items(stops_early && limit_ != kAllItems ? limit_ + 1 : kAllItems);
}

void RangeAssembly::Pin(const EtcdPosition& before, uint64_t incarnation) {
  query_.clear_revision();
  *query_.mutable_before() = before;
  query_.set_incarnation(incarnation);
}

bool RangeAssembly::Add(EtcdRangePage& page) {
  result_.set_count(result_.count() + (subtracts_ ? -page.count() : page.count()));
  query_.set_max_items(query_.max_items() - std::min<uint64_t>(query_.max_items(), page.kvs_size()));
  for (const etcdserverpb::KeyValue& item : page.kvs()) bytes_ += BytesOfItem(item);
  if (result_.kvs().empty()) result_.mutable_kvs()->Swap(page.mutable_kvs());
  for (etcdserverpb::KeyValue& item : *page.mutable_kvs()) *result_.add_kvs() = std::move(item);
  // So the first few of any number of keys take little memory.
  if (result_.kvs_size() / 2 > limit_) SortAndLimit();

  Pin(page.before(), page.head().incarnation());
  query_.set_key(page.next_key());
  if (!query_.key().empty() && query_.max_items() == 0 && !subtracts_) {
    query_.set_count_rest(true);
    UseCachedCount();
  }
  if (query_.key().empty()) Finish();
  return query_.key().empty();
}

bool RangeAssembly::IsFiltered() const {
  return request_.min_mod_revision() != 0 || request_.max_mod_revision() != 0 || request_.min_create_revision() != 0 ||
         request_.max_create_revision() != 0;
}

bool RangeAssembly::IsInKeyOrder() const {
  return request_.sort_target() == RangeRequest::KEY && request_.sort_order() != RangeRequest::DESCEND;
}

CountCache::List RangeAssembly::list() const {
  return {query_.incarnation(), Position::Of(query_.before()), request_.range_end()};
}

void RangeAssembly::UseCachedCount() {
  const std::optional<CountCache::Remainder> cached = counts_.Find(list(), request_.key());
  if (!cached.has_value()) return;
  result_.set_count(cached->keys);
  subtracts_ = true;
  query_.set_key(cached->from_key == request_.key() ? "" : cached->from_key);
  query_.set_range_end(request_.key());
}

void RangeAssembly::SortAndLimit() {
  auto& items = *result_.mutable_kvs();
  if (!IsInKeyOrder()) {
    // Ties stay in key order.
    std::sort(items.pointer_begin(), items.pointer_end(), [this](const auto* a, const auto* b) {
      const bool less = SortsBefore(request_.sort_target(), *a, *b);
      if (!less && !SortsBefore(request_.sort_target(), *b, *a)) return a->key() < b->key();
      return less != (request_.sort_order() == RangeRequest::DESCEND);
    });
  }
  if (items.size() <= limit_) return;
  result_.set_more(true);
  const int kept = static_cast<int>(limit_);
  for (int i = kept; i < items.size(); ++i) bytes_ -= BytesOfItem(items[i]);
  items.DeleteSubrange(kept, items.size() - kept);
}

void RangeAssembly::Finish() {
  SortAndLimit();
  if (result_.more() && IsInKeyOrder() && !IsFiltered()) {
    counts_.Put(list(), {result_.kvs().rbegin()->key() + '\0', result_.count() - limit_});
  }
  if (!request_.keys_only()) return;
  for (etcdserverpb::KeyValue& item : *result_.mutable_kvs()) item.clear_value();
}

}  // namespace troupe::etcd
