// Writes a bbolt file from front to back, and holds only one node for each level of a tree.
//
// A file begins with its layout, which is known only at its end. So write the same entries twice, and discard the first
// output.
#ifndef TROUPE_KVSTORE_ETCD_SNAPSHOT_BOLT_WRITER_H_
#define TROUPE_KVSTORE_ETCD_SNAPSHOT_BOLT_WRITER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::etcd::bolt {

struct Layout {
  uint32_t page_bytes = 4096;
  uint64_t pages = 0;
  uint64_t root = 0;

  bool operator==(const Layout&) const = default;
};

class Writer {
 public:
  explicit Writer(const Layout& layout);

  // A bucket's keys must ascend.
  void Add(std::string key, std::string value);
  // Makes a bucket of the entries since the previous one.
  void EndBucket(std::string_view name);
  // Returns the layout with which the file should have begun.
  Layout Finish();

  // The bytes since the previous call.
  std::string TakeOutput() { return std::exchange(output_, {}); }

 private:
  struct Entry {
    std::string key;
    std::string value = {};
    bool is_bucket = false;
    uint64_t child = 0;
  };

  void EndLeaf();
  void AddChild(size_t level, Entry child);
  // Returns the node's entry for its parent.
  Entry WriteNode(uint16_t kind, std::span<const Entry> entries);
  void PadPage();

  const uint32_t page_bytes_;
  uint64_t next_page_ = 0;
  std::string output_;
  std::vector<Entry> leaf_;
  size_t leaf_bytes_ = 0;
  std::vector<std::vector<Entry>> branches_;    // the open one of each level, from the lowest up
  std::map<std::string, std::string> buckets_;  // the entries of the root
};

}  // namespace troupe::etcd::bolt

#endif  // TROUPE_KVSTORE_ETCD_SNAPSHOT_BOLT_WRITER_H_
