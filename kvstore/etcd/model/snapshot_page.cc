#include "kvstore/etcd/model/snapshot_page.h"

#include <map>
#include <string>

#include "kvstore/etcd/model/pages.h"

namespace troupe::etcd {
namespace {

// Finds the last change of a key before one position.
class LastChanges {
 public:
  LastChanges(const RowSource& source, Position before) : source_(source), before_(before) {}

  const absl::Status& status() const { return status_; }

  Position Of(std::string_view key) {
    // A view that is older than the `k` row could lack the `o` row, so each key gets a new reader.
    RowReader rows(source_);
    const KeyMetadata latest = rows.Metadata(rows.keys().Latest(key));
    Position last = latest.position;
    if (last >= before_) {
      const auto [known, is_new] = by_latest_.try_emplace(last);
      if (is_new) known->second = rows.MetadataBefore(key, latest, before_).position;
      last = known->second;
    }
    status_.Update(rows.status());
    return last;
  }

 private:
  const RowSource& source_;
  const Position before_;
  std::map<Position, Position> by_latest_;  // saves a scan for each event of a busy key
  absl::Status status_;
};

// Leases have no history, so the head is read again, from the view that has them.
absl::Status ReadHeadAndLeases(const RowSource& source, EtcdSnapshotPage& page) {
  RowReader rows(source);
  rows.Visit(rows.keys().Head(), {}, [&](std::string_view, std::string_view row) {
    return rows.Expect(page.mutable_head()->ParseFromString(std::string(row)));
  });
  page.mutable_head()->clear_staged();
  for (const auto& [id, record] : rows.Leases()) {
    internal::v1::EtcdLease& lease = *page.add_leases();
    lease.set_id(id);
    lease.set_ttl_seconds(record.ttl_seconds);
  }
  return rows.status();
}

absl::Status ReadLastChanges(const RowSource& source, const EtcdSnapshotQuery& query, EtcdSnapshotPage& page) {
  const Position end = Position::After(query.revision());
  RowReader rows(source);
  LastChanges last_changes(source, end);
  size_t bytes = 0;
  // Returns false if the event belongs to the next page.
  const auto add = [&](const EventRow& event) {
    const KeyMetadata& metadata = event.metadata;
    // A watch may start at a compacted revision, and then needs its deletions.
    if (!metadata.live() && metadata.position.revision < query.revision()) return true;
    if (last_changes.Of(event.key) != metadata.position) return last_changes.status().ok();
    bytes += event.key.size() + event.value.size() + kItemOverheadBytes;
    if (bytes > kPageBytes) return false;
    FillItem(event.key, metadata, std::string(event.value), *page.add_kvs());
    return true;
  };
  rows.VisitEvents(Position::Of(query.from()), end, [&](const EventRow& event) {
    const WorkLimits& limits = source.limits;
    if (rows.rows_read() <= limits.page_rows && rows.bytes_read() <= limits.read_bytes && add(event)) return true;
    *page.mutable_next() = event.metadata.position.ToProto();
    return false;
  });
  return rows.status().ok() ? last_changes.status() : rows.status();
}

}  // namespace

absl::StatusOr<EtcdSnapshotPage> ReadSnapshotPage(const RowSource& source, std::string_view cluster_id,
                                                  const EtcdSnapshotQuery& query) {
  const bool begins = query.revision() == 0;
  EtcdSnapshotPage page;
  // A range without a key only checks the head.
  EtcdRangeQuery check;
  if (begins) {
    const absl::StatusOr<EtcdRangePage> current = ReadRangePage(source, cluster_id, check);
    if (!current.ok()) return current.status();
    *page.mutable_head() = current->head();
    check.set_incarnation(page.head().incarnation());
  } else {
    *check.mutable_before() = Position::After(query.revision()).ToProto();
    check.set_incarnation(query.incarnation());
  }
  if (check.incarnation() == 0) return page;  // `default` did not exist

  const absl::Status read = begins ? ReadHeadAndLeases(source, page) : ReadLastChanges(source, query, page);
  // A purge or a deletion explains a missing row, so it comes first.
  absl::Status intact = ReadRangePage(source, cluster_id, check).status();
  intact.Update(read);
  if (!intact.ok()) return intact;
  return page;
}

}  // namespace troupe::etcd
