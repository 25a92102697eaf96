#include "kvstore/etcd/model/pages.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/event_locator.h"

namespace troupe::etcd {
namespace {

absl::Status CheckOpen(const EtcdHead& head, std::string_view cluster_id, uint64_t incarnation) {
  if (incarnation != 0 && head.incarnation() != incarnation) return kKeyspaceReplaced();
  return head.closed() != EtcdHead::OPEN || head.cluster_id() != cluster_id ? kKeyspaceClosed() : absl::OkStatus();
}

absl::StatusOr<EtcdHead> ReadOpenHead(const RowSource& source, std::string_view cluster_id, uint64_t incarnation) {
  RowReader rows(source);
  std::optional<EtcdHead> head = rows.Head();
  if (!rows.status().ok()) return rows.status();
  if (!head.has_value() || head->closed() == EtcdHead::DELETED) {
    if (incarnation != 0) return kKeyspaceReplaced();
    if (source.keyspace == kDefaultKeyspace) return EmptyHead(head.has_value() ? head->first_revision() : 0);
    return kNoKeyspace();
  }
  if (absl::Status open = CheckOpen(*head, cluster_id, incarnation); !open.ok()) return open;
  head->clear_staged();
  return *std::move(head);
}

// Whether all that `rows` has read from `revision` on was intact. A purge explains a missing row, so it comes
// first.
absl::Status CheckAfterReading(const RowSource& source, const RowReader& rows, const EtcdHead& first,
                               int64_t revision) {
  if (source.from == StateStore::ReadFrom::kMemory) return rows.status();
  const absl::StatusOr<EtcdHead> head = ReadOpenHead(source, first.cluster_id(), first.incarnation());
  if (!head.ok()) return head.status();
  return revision < head->purge_floor() ? kCompacted() : rows.status();
}

absl::StatusOr<Position> PositionToRead(const EtcdRangeQuery& query, const EtcdHead& head) {
  const Position latest = Position::After(head.revision());
  if (query.has_before()) {
    if (Position::Of(query.before()) > latest) return kFutureRevision();
    if (query.before().revision() <= head.purge_floor()) return kCompacted();
    return Position::Of(query.before());
  }
  if (query.revision() <= 0) return latest;
  if (query.revision() > head.revision()) return kFutureRevision();
  if (query.revision() < head.compacted()) return kCompacted();
  return Position::After(query.revision());
}

// What the ranges of one page may still take.
struct PageRoom {
  size_t rows;
  size_t bytes;
  bool full = false;

  bool Take(size_t more_rows, size_t more_bytes) {
    full = more_rows > rows || more_bytes > bytes;
    if (full) return false;
    rows -= more_rows;
    bytes -= more_bytes;
    return true;
  }
};

void FillRangePage(RowReader& rows, const EtcdRangeQuery& query, PageRoom& room, EtcdRangePage& page) {
  const Position before = Position::Of(page.before());
  // Returns false if the key belongs to the next page.
  const auto add = [&](std::string_view key, const KeyMetadata& metadata, const LatestRow& latest) {
    if (!PassesFilters(query, metadata)) return true;
    if (static_cast<uint64_t>(page.kvs_size()) >= query.max_items()) {
      page.set_more(true);
      return query.count_rest();
    }
    if (!room.Take(0, key.size() + (query.keys_only() ? 0 : metadata.value_bytes) + kItemOverheadBytes)) return false;
    const bool is_inline = metadata.position == latest.position && !latest.inline_value.empty();
    std::string value;
    if (!query.keys_only()) value = is_inline ? std::string(latest.inline_value) : rows.Value(metadata);
    FillItem(key, metadata, std::move(value), *page.add_kvs());
    return true;
  };
  rows.VisitKeys(BoundsOfRange(query.key(), query.range_end()), [&](std::string_view key, const LatestRow& latest) {
    const KeyMetadata metadata = rows.MetadataBefore(key, latest, before);
    if (!room.Take(1, 0) || (metadata.live() && !add(key, metadata, latest))) {
      page.set_next_key(std::string(key));
      return false;
    }
    if (metadata.live()) page.set_count(page.count() + 1);
    return true;
  });
}

// As in etcd, this is the value at the preceding revision, even if the key changed twice in the event's revision.
void AddPreviousValue(RowReader& rows, const EventRow& event, etcdserverpb::Event& out) {
  const int64_t revision = event.metadata.position.revision;
  if (event.metadata.create_revision == revision) return;
  std::string buffer;
  std::optional<EventRow> previous = event;
  while (previous.has_value() && previous->metadata.position.revision == revision) {
    previous = rows.Event(previous->previous, buffer);
  }
  if (!previous.has_value() || !previous->metadata.live()) return;
  FillItem(event.key, previous->metadata, std::string(previous->value), *out.mutable_prev_kv());
}

bool WantsPreviousValue(const EtcdEventQuery& query, std::string_view key) {
  const auto& ranges = query.prev_kv_keys();
  if (!query.prev_kv() || ranges.empty()) return query.prev_kv();
  const auto range = std::partition_point(ranges.begin(), ranges.end(), [key](const EtcdKeyBounds& keys) {
    return !keys.end().empty() && keys.end() <= key;
  });
  return range != ranges.end() && range->begin() <= key;
}

// Passes the events of the query's spans to `add`, until that returns false or the limits are reached. Sets `next`.
void ScanEvents(RowReader& rows, const EtcdEventQuery& query, const WorkLimits& limits, EtcdEventPage& page,
                absl::FunctionRef<bool(const EventRow&)> add) {
  const Position from = Position::Of(query.from());
  Position end = Position::After(page.head().revision());
  if (query.has_to()) end = std::clamp(Position::Of(query.to()), from, end);
  const auto visit = [&](const EventRow& row) {
    if (page.scanned() >= limits.page_rows || rows.bytes_read() > limits.read_bytes || !add(row)) {
      end = row.metadata.position;
      return false;
    }
    page.set_scanned(page.scanned() + 1);
    return true;
  };
  if (query.spans().empty()) rows.VisitEvents(from, end, visit);
  for (const EtcdSpan& wanted : query.spans()) {
    const EventSpan span = EventSpan::Of(wanted);
    if (span.from >= end) break;
    rows.VisitEvents(std::max(span.from, from), std::min(span.to, end), visit);
  }
  *page.mutable_next() = end.ToProto();
}

void LocateEvents(RowReader& rows, const EtcdEventQuery& query, const WorkLimits& limits, EtcdEventPage& page) {
  EventLocator locator(query);
  ScanEvents(rows, query, limits, page, [&locator](const EventRow& row) { return locator.Add(row); });
  locator.Fill(page);
}

void FillEventPage(RowReader& rows, const EtcdEventQuery& query, const WorkLimits& limits, EtcdEventPage& page) {
  const KeyBounds bounds = query.key().empty() ? KeyBounds() : BoundsOfRange(query.key(), query.range_end());
  const size_t max_bytes = query.max_bytes() == 0 ? kPageBytes : std::min<size_t>(query.max_bytes(), kPageBytes);
  size_t bytes = 0;
  ScanEvents(rows, query, limits, page, [&](const EventRow& row) {
    if (!InBounds(bounds, row.key)) return true;
    etcdserverpb::Event event;
    if (!row.metadata.live()) event.set_type(etcdserverpb::Event::DELETE);
    FillItem(row.key, row.metadata, std::string(row.value), *event.mutable_kv());
    const bool previous_is_readable = query.resumes() || row.metadata.position.revision > page.head().compacted();
    if (previous_is_readable && WantsPreviousValue(query, row.key)) AddPreviousValue(rows, row, event);
    bytes += event.ByteSizeLong() + kItemOverheadBytes;
    if (bytes > max_bytes && !page.events().empty()) return false;
    *page.add_events() = std::move(event);
    return true;
  });
}

absl::StatusOr<EtcdRangePage> ReadRangeUnder(const EtcdHead& head, const RowSource& source, const EtcdRangeQuery& query,
                                             PageRoom& room) {
  const absl::StatusOr<Position> before = PositionToRead(query, head);
  if (!before.ok()) return before.status();
  EtcdRangePage page;
  *page.mutable_before() = before->ToProto();
  EtcdHead& sent = *page.mutable_head();
  if (query.key().empty()) {
    sent = head;
    sent.clear_staged();
    return page;
  }
  sent.set_id(head.id());
  sent.set_incarnation(head.incarnation());
  sent.set_revision(head.revision());
  if (head.incarnation() == 0) return page;

  RowReader rows(source);
  FillRangePage(rows, query, room, page);
  if (absl::Status intact = CheckAfterReading(source, rows, head, before->revision - 1); !intact.ok()) return intact;
  return page;
}

absl::StatusOr<EtcdRangePage> ReadRangesUnder(const EtcdHead& head, const RowSource& source,
                                              const EtcdRangeQuery& query) {
  PageRoom room{source.limits.page_rows, std::min<size_t>(query.max_bytes(), kPageBytes)};
  absl::StatusOr<EtcdRangePage> page = ReadRangeUnder(head, source, query, room);
  for (const EtcdRangeQuery& next : query.further()) {
    if (!page.ok() || room.full) break;
    absl::StatusOr<EtcdRangePage> further = ReadRangeUnder(head, source, next, room);
    if (!further.ok()) return further;
    *page->add_further() = *std::move(further);
  }
  return page;
}

}  // namespace

void FillItem(std::string_view key, const KeyMetadata& metadata, std::string value, etcdserverpb::KeyValue& item) {
  item.set_key(key.data(), key.size());
  item.set_create_revision(metadata.create_revision);
  item.set_mod_revision(metadata.position.revision);
  item.set_version(metadata.version);
  item.set_lease(metadata.lease);
  if (!value.empty()) item.set_value(std::move(value));
}

absl::StatusOr<EtcdRangePage> ReadRangePage(const RowSource& source, std::string_view cluster_id,
                                            const EtcdRangeQuery& query, const EtcdHead* stored_head) {
  if (stored_head != nullptr && CheckOpen(*stored_head, cluster_id, query.incarnation()).ok())
    return ReadRangesUnder(*stored_head, source, query);
  const absl::StatusOr<EtcdHead> head = ReadOpenHead(source, cluster_id, query.incarnation());
  if (!head.ok()) return head.status();
  return ReadRangesUnder(*head, source, query);
}

absl::StatusOr<EtcdEventPage> ReadEventPage(const RowSource& source, std::string_view cluster_id,
                                            const EtcdEventQuery& query) {
  const absl::StatusOr<EtcdHead> head = ReadOpenHead(source, cluster_id, query.incarnation());
  if (!head.ok()) return head.status();
  const Position from = Position::Of(query.from()), end = Position::After(head->revision());
  EtcdEventPage page;
  *page.mutable_head() = *head;
  page.set_compacted(from.revision < head->purge_floor() || (!query.resumes() && from.revision < head->compacted()));
  *page.mutable_next() = (page.compacted() ? from : std::max(from, end)).ToProto();
  if (page.compacted() || from >= end || head->incarnation() == 0) return page;

  RowReader rows(source);
  if (query.locate().empty()) {
    FillEventPage(rows, query, source.limits, page);
  } else {
    LocateEvents(rows, query, source.limits, page);
  }
  absl::Status intact = CheckAfterReading(source, rows, *head, from.revision);
  if (intact.ok()) return page;
  // A purge began meanwhile. The second attempt reports that with the new head, and reads no events.
  if (intact == kCompacted()) return ReadEventPage(source, cluster_id, query);
  return intact;
}

}  // namespace troupe::etcd
