// The earliest keys of a shard's due index. It is kept up to date with each write, and refilled by scans. Pure.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_DUE_WINDOW_H_
#define TROUPE_DURABLE_ACTORS_OWNER_DUE_WINDOW_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace troupe::durable {

class DueWindow {
 public:
  static constexpr size_t kMaxKeys = 2048;
  static constexpr size_t kKeysPerScan = 1000;

  struct Due {
    std::string key;
    bool is_row = false;  // otherwise it is only a hint, which may be dropped
  };

  void Insert(Due due);
  void Erase(const std::string& key) { keys_.erase(key); }
  // Removes the first key if its time has come.
  std::optional<Due> Pop(int64_t now_ms);
  // 0 if it has no key.
  int64_t NextTime() const;

  // If the index may have a key before all that the window has: the key after which to scan.
  std::optional<std::string> BeginScan();
  // `more`: the index has keys after these.
  void OnScanned(const std::vector<std::string>& keys, bool more);
  // The rows that were popped and are still in the index come again.
  void Rescan() { MarkMissingAfter(""); }

 private:
  void MarkMissingAfter(const std::string& key);

  std::map<std::string, bool> keys_;
  // The window may lack rows after this key. During a scan, it leaves out what that will find.
  std::optional<std::string> missing_after_ = "";
  std::optional<std::string> scanning_after_;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_OWNER_DUE_WINDOW_H_
