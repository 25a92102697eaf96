// A replicated JSON object. MessagingClient::state_pool gives one, and its rules apply. Values are JSON text, so that a
// program can use any JSON library.
#ifndef TROUPE_CLIENTS_CPP_MESSAGING_STATE_POOL_H_
#define TROUPE_CLIENTS_CPP_MESSAGING_STATE_POOL_H_

#include <cstdint>
#include <functional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace troupe {

class MessagingCalls;

// Object keys. An empty path is the whole document.
using StatePath = std::vector<std::string>;

// Missing objects on the path are created.
struct StateEdit {
  static StateEdit Set(StatePath path, std::string json) { return {kSet, std::move(path), std::move(json)}; }
  // `json` is a number. A missing value counts as 0.
  static StateEdit Add(StatePath path, std::string json) { return {kAdd, std::move(path), std::move(json)}; }
  // Removes the value at the path.
  static StateEdit Remove(StatePath path) { return {kRemove, std::move(path), ""}; }

  enum { kSet, kAdd, kRemove } kind;
  StatePath path;
  std::string json;
};

class StatePoolRef {
 public:
  static constexpr absl::Duration kTimeout = absl::Seconds(5);

  struct Value {
    uint64_t version = 0;  // of the pool
    std::string json;      // empty if there is no value at the path
  };
  struct Updated {
    uint64_t version = 0;
    std::vector<std::string> sums;  // one for each change, which is empty except after an Add
  };
  using Handler = std::function<absl::Status(const Value&)>;

  StatePoolRef(MessagingCalls& calls, std::string name) : calls_(&calls), name_(std::move(name)) {}

  // Returns false, and changes nothing, if the pool exists. A quota of 0 means 512 KiB.
  absl::StatusOr<bool> Create(const std::string& initial_json = "{}", uint64_t quota_bytes = 0,
                              absl::Duration timeout = kTimeout) const;
  // OUT_OF_RANGE if the document is larger than the new quota.
  absl::Status SetQuota(uint64_t quota_bytes, absl::Duration timeout = kTimeout) const;
  // Returns false if there is no such pool.
  absl::StatusOr<bool> Delete(absl::Duration timeout = kTimeout) const;

  // A linearizable read. OUT_OF_RANGE if the value has more than 2 MiB.
  absl::StatusOr<Value> Get(const StatePath& path = {}, absl::Duration timeout = kTimeout) const;
  // Lists the keys of an object of any size, in no particular order, until `each` returns false. A key that exists
  // throughout is listed once. The timeout is for each page.
  absl::Status ForEachKey(const StatePath& path, const std::function<bool(const std::string&)>& each,
                          absl::Duration timeout = kTimeout) const;
  // Applies all changes in order, or none. FAILED_PRECONDITION if `if_version` is neither 0 nor the pool's version.
  absl::StatusOr<Updated> Update(const std::vector<StateEdit>& changes, uint64_t if_version = 0,
                                 absl::Duration timeout = kTimeout) const;
  // Handles the value, and again when it has changed. A slow handler skips to the latest one. Ends with OK after
  // `stop`, with a handler's error, or with NOT_FOUND when the pool is deleted.
  absl::Status Watch(const StatePath& path, const Handler& handler, const std::stop_token& stop = {},
                     absl::Duration timeout = kTimeout) const;

 private:
  MessagingCalls* calls_;
  std::string name_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_MESSAGING_STATE_POOL_H_
