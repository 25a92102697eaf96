// The IDs of the latest requests, by which a node recognizes one that it gets a second time.
//
// A browser repeats a POST by itself when a reused connection breaks before the response begins, and the page can
// neither prevent nor notice that. So the console sends a random Troupe-Request-Id, and the node refuses the repeat.
#ifndef TROUPE_SERVER_HTTP_RECENT_IDS_H_
#define TROUPE_SERVER_HTTP_RECENT_IDS_H_

#include <cstddef>
#include <deque>
#include <set>
#include <string>
#include <utility>

namespace troupe {

// Not thread-safe.
class RecentIds {
 public:
  explicit RecentIds(size_t capacity) : capacity_(capacity) {}

  // False if the user has sent this ID before. A full table forgets its oldest ID.
  bool Add(const std::string& user, const std::string& id);

 private:
  using Ids = std::set<std::pair<std::string, std::string>>;

  const size_t capacity_;
  Ids ids_;
  std::deque<Ids::iterator> oldest_first_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_RECENT_IDS_H_
