#include "kvstore/etcd/range_assembly.h"

#include <algorithm>
#include <string>

#include "gtest/gtest.h"

namespace troupe::etcd {
namespace {

// The keys are the numbers from 1000 up to `end_`. A page visits at most 50.
class RangeAssemblyTest : public ::testing::Test {
 protected:
  RangeAssemblyTest() {
    request_.set_key("1000");
    request_.set_range_end("9");
    request_.set_revision(7);
    request_.set_limit(10);
  }

  EtcdRangePage Page(const EtcdRangeQuery& query) {
    EtcdRangePage page;
    page.mutable_head()->set_incarnation(incarnation_);
    *page.mutable_before() = query.has_before() ? query.before() : Position::After(query.revision()).ToProto();
    for (int i = std::stoi(query.key()); i < end_ && std::to_string(i) < query.range_end(); ++i) {
      if (std::to_string(i) < query.key()) continue;
      const bool full = static_cast<uint64_t>(page.kvs_size()) == query.max_items();
      if (page.count() == 50 || (full && !query.count_rest())) {
        page.set_next_key(std::to_string(i));
        break;
      }
      ++visited_;
      page.set_count(page.count() + 1);
      if (!full) page.add_kvs()->set_key(std::to_string(i));
    }
    return page;
  }

  etcdserverpb::RangeResponse Read(CountCache& cache) {
    RangeAssembly assembly(request_, cache);
    for (EtcdRangePage page = Page(assembly.query()); !assembly.Add(page); page = Page(assembly.query())) {
      most_bytes_ = std::max(most_bytes_, assembly.bytes());
    }
    return assembly.result();
  }

  etcdserverpb::RangeRequest request_;
  uint64_t incarnation_ = 1;
  int end_ = 3000;
  int visited_ = 0;
  size_t most_bytes_ = 0;
};

TEST_F(RangeAssemblyTest, APagedListTakesLinearWorkEvenAcrossNodes) {
  CountCache nodes[3];
  for (int left = 2000; left > 0; left -= 10) {
    const auto response = Read(nodes[left % 3]);
    ASSERT_EQ(response.count(), left);
    ASSERT_EQ(response.kvs_size(), 10);
    ASSERT_EQ(response.more(), left > 10);
    request_.set_key(response.kvs(9).key() + '\0');
  }
  EXPECT_LT(visited_, 7 * 2000);
}

TEST_F(RangeAssemblyTest, ACachedCountBelongsToOneListOnly) {
  CountCache cache;
  request_.set_key(Read(cache).kvs(9).key() + '\0');
  end_ = 2000;
  ++incarnation_;
  EXPECT_EQ(Read(cache).count(), 990);
  end_ = 1500;
  request_.set_key("1100");
  request_.set_revision(8);
  EXPECT_EQ(Read(cache).count(), 400);
  request_.set_key("1200");
  request_.set_range_end("1300");
  EXPECT_EQ(Read(cache).count(), 100);
}

TEST_F(RangeAssemblyTest, SortingWithALimitKeepsFewItems) {
  CountCache cache;
  request_.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  const auto response = Read(cache);
  EXPECT_EQ(response.kvs(0).key(), "2999");
  EXPECT_EQ(response.count(), 2000);
  EXPECT_TRUE(response.more());
  EXPECT_LT(most_bytes_, 30 * kItemOverheadBytes);
}

}  // namespace
}  // namespace troupe::etcd
