// A client of a watch for tests. It builds a cache, and checks what must hold for every stream of events.
#ifndef TROUPE_KVSTORE_WATCH_TEST_WATCHER_H_
#define TROUPE_KVSTORE_WATCH_TEST_WATCHER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/watch/watch_types.h"

namespace troupe {

class TestWatcher {
 public:
  explicit TestWatcher(const std::string& key, bool prefix = true, bool initial_state = false) {
    request.set_key(key);
    request.set_prefix(prefix);
    request.set_initial_state(initial_state);
  }
  TestWatcher(const TestWatcher&) = delete;
  TestWatcher& operator=(const TestWatcher&) = delete;

  // Begins a stream. Whatever an earlier one still sends is lost, as on a broken connection.
  WatchCaller Connect() {
    stream_ = std::make_shared<int>();
    next_ = nullptr;
    status.reset();
    const std::weak_ptr<int> stream = stream_;
    return {.take =
                [this, stream](const kv::v1::WatchResponse& response, std::function<void()> next) {
                  if (!stream.expired()) Take(response, std::move(next));
                },
            .end =
                [this, stream](const absl::Status& ended) {
                  if (stream.expired()) return;
                  EXPECT_FALSE(status.has_value()) << "ended twice";
                  status = ended;
                }};
  }
  void AskForNext() {
    if (next_ != nullptr) std::exchange(next_, nullptr)();
  }

  bool synced() const { return !messages.empty() && messages.back().synced(); }
  absl::StatusCode code() const { return status.value_or(absl::OkStatus()).code(); }
  // The events from this message on, such as "PUT a=1", "initial PUT a=1" and "DELETE a=".
  std::vector<std::string> Events(size_t first_message = 0) const {
    std::vector<std::string> lines;
    for (size_t i = first_message; i < messages.size(); ++i) {
      for (const kv::v1::WatchEvent& event : messages[i].events()) {
        lines.push_back(absl::StrCat(event.initial() ? "initial " : "", kv::v1::WatchEvent::Type_Name(event.type()),
                                     " ", event.key(), "=", event.value()));
      }
    }
    return lines;
  }

  kv::v1::WatchRequest request;  // has the last cursor
  bool paused = false;           // whether the test calls AskForNext
  // The values of keys with this prefix count from 1, so a gap or a duplicate shows.
  std::optional<std::string> counter_prefix;
  std::function<void()> after_message = [] {};

  std::vector<kv::v1::WatchResponse> messages;
  std::map<std::string, std::string> cache;
  std::optional<absl::Status> status;

 private:
  void Take(const kv::v1::WatchResponse& response, std::function<void()> next) {
    EXPECT_TRUE(next_ == nullptr) << "a message came before the caller was ready";
    EXPECT_FALSE(status.has_value()) << "a message came after the end";
    EXPECT_LT(response.ByteSizeLong(), size_t{4} << 20);
    for (const kv::v1::WatchEvent& event : response.events()) Apply(event);
    EXPECT_TRUE(response.synced() || !synced()) << "the initial state began again";
    messages.push_back(response);
    request.set_cursor(response.cursor());
    next_ = std::move(next);
    after_message();
    if (!paused) AskForNext();
  }

  void Apply(const kv::v1::WatchEvent& event) {
    const std::string& key = event.key();
    EXPECT_TRUE(request.prefix() ? key.starts_with(request.key()) : key == request.key()) << key;
    const auto known = cache.find(key);
    if (event.initial()) {
      EXPECT_TRUE(known == cache.end() && !synced()) << key;
    } else {
      EXPECT_GT(event.version(), std::exchange(revisions_[event.shard()], event.version())) << key;
      if (counter_prefix.has_value() && key.starts_with(*counter_prefix) &&
          (known != cache.end() || request.initial_state())) {
        EXPECT_EQ(std::stoll(event.value()), known == cache.end() ? 1 : std::stoll(known->second) + 1) << key;
      }
    }
    if (event.type() == kv::v1::WatchEvent::PUT) {
      cache[key] = event.value();
    } else {
      cache.erase(key);
    }
  }

  std::shared_ptr<int> stream_;
  std::function<void()> next_;
  std::map<uint32_t, uint64_t> revisions_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_WATCH_TEST_WATCHER_H_
