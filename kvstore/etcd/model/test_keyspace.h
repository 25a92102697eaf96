// A keyspace in a memory store, with the part of an owner that commits batches.
#ifndef TROUPE_KVSTORE_ETCD_MODEL_TEST_KEYSPACE_H_
#define TROUPE_KVSTORE_ETCD_MODEL_TEST_KEYSPACE_H_

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/evaluator.h"
#include "kvstore/etcd/model/pages.h"
#include "kvstore/storage/memory/memory_state_store.h"

namespace troupe::etcd {

template <typename Proto>
Proto FromText(const std::string& text) {
  Proto proto;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &proto)) << text;
  return proto;
}

struct TestKeyspace {
  TestKeyspace(StateStore& store, std::string name)
      : source{.store = &store, .state = StateId(1), .keyspace = std::move(name)} {
    batch.head.set_cluster_id("c");
    batch.head.set_incarnation(7);
    Commit();
  }

  Evaluator evaluator() { return {source, batch}; }

  void Commit() {
    StateChange change{.applied = AppliedPoint()};
    batch.rows[RowKeys(source.keyspace).Head()] = batch.head.SerializeAsString();
    for (auto& [key, value] : batch.rows) {
      if (value.has_value() && IsStampedRow(key)) value->insert(0, 8, '\0');
      change.writes.push_back({.key = key, .value = value, .revision = 1, .kind = SystemKind::kEtcd});
    }
    EXPECT_TRUE(source.store->Apply(source.state, change).ok());
    batch = {.head = batch.head};
  }

  void Purge() {
    for (Commit(); NeedsPurge(batch.head, INT64_MAX); Commit()) ASSERT_TRUE(evaluator().Purge(INT64_MAX).ok());
  }

  // The first letter of each stored row but the head.
  std::string StoredRows() const {
    std::string letters;
    RowReader rows(source);
    for (const char type : RowKeys::kDataTypes) {
      rows.Visit(rows.keys().Prefix(type), {}, [&](std::string_view, std::string_view) {
        letters += type;
        return true;
      });
    }
    return letters;
  }

  RowSource source;
  RowBatch batch{.head = EmptyHead()};
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_MODEL_TEST_KEYSPACE_H_
