// The layout of state pools over data rows, without a cluster: against a plain JSON model, and what each call touches.
#include "durable/messaging/pool_layout.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "durable/actors/turn_rows.h"
#include "durable/messaging/json_document.h"
#include "durable/messaging/pool_garbage.h"
#include "durable/messaging/pool_keys.h"
#include "durable/messaging/pool_reader.h"

namespace troupe {
namespace {

using ModelJson = nlohmann::json;
using KeyPath = std::vector<std::string>;
using PoolUpdate = messaging::v1::UpdateStateRequest;

PoolUpdate::Operation& AddOperation(PoolUpdate& update, const KeyPath& path) {
  PoolUpdate::Operation& operation = *update.add_operations();
  operation.mutable_path()->Add(path.begin(), path.end());
  return operation;
}

// A pool and its rows. It runs turns as an owner and its host do.
class PoolOverRows {
 public:
  // What the latest call has touched.
  struct Touched {
    size_t rows_read = 0;
    size_t rows_written = 0;
    size_t bytes = 0;  // read and written, with the state
  };

  PoolOverRows() { state_.set_document("{}"); }

  const internal::v1::StoredPool& state() const { return state_; }
  const Touched& touched() const { return touched_; }
  size_t rows() const { return rows_.size(); }
  void LoseRow() { rows_.erase(rows_.begin()); }

  absl::Status Update(const PoolUpdate& update) {
    return Run([&](internal::v1::StoredPool& state, durable::TurnRows& rows) {
      PoolTree tree(state, rows);
      messaging::v1::UpdateStateResponse response;
      absl::Status status = UpdateJsonDocument(tree, update, response);
      if (status.ok() && !rows.lacking()) status = tree.Store();
      return status.ok() ? rows.CheckLimits(state.ByteSizeLong()) : status;
    });
  }
  absl::Status Set(const KeyPath& path, const ModelJson& value) {
    PoolUpdate update;
    AddOperation(update, path).set_set_json(value.dump());
    return Update(update);
  }
  absl::Status Remove(const KeyPath& path) {
    PoolUpdate update;
    AddOperation(update, path).set_remove(true);
    return Update(update);
  }
  // The value, or the name of the error's code.
  std::string Read(const KeyPath& path) {
    absl::StatusOr<std::string> json;
    Run([&](const internal::v1::StoredPool& state, durable::TurnRows& rows) {
      json = ReadPoolValue(state, JsonPath(path.begin(), path.end()), rows);
      return json.status();
    }).IgnoreError();
    return json.value_or(absl::StatusCodeToString(json.status().code()));
  }
  // How often each key of the root is listed. `between` runs after each page.
  absl::StatusOr<std::map<std::string, int>> Keys(uint32_t page_size, const std::function<void()>& between) {
    std::map<std::string, int> listed;
    messaging::v1::ListStateKeysRequest request;
    request.set_page_size(page_size);
    do {
      absl::StatusOr<messaging::v1::ListStateKeysResponse> page;
      absl::Status status = Run([&](const internal::v1::StoredPool& state, durable::TurnRows& rows) {
        page = ListPoolKeys(state, request, rows);
        return page.status();
      });
      if (!status.ok()) return status;
      EXPECT_LE(page->keys_size(), static_cast<int>(page_size));
      EXPECT_LE(touched_.bytes, 512U << 10);
      for (const std::string& key : page->keys()) ++listed[key];
      request.set_page_token(page->next_page_token());
      between();
    } while (!request.page_token().empty());
    return listed;
  }
  void Purge(size_t max_rows) {
    Run([&](internal::v1::StoredPool& state, durable::TurnRows& rows) {
      PurgePoolGarbage(state, max_rows, rows);
      return absl::OkStatus();
    }).IgnoreError();
    EXPECT_LE(touched_.rows_written, max_rows);
  }
  void PurgeAll() {
    while (!state_.garbage().empty()) Purge(1024);
  }

 private:
  template <typename Handler>
  absl::Status Run(const Handler& handler) {
    internal::v1::TurnBatch batch;
    batch.set_actor("troupe.state:p");
    touched_ = {};
    while (true) {
      internal::v1::StoredPool state = state_;
      internal::v1::TurnResult effects;
      durable::TurnRows rows(batch, effects);
      absl::Status status = handler(state, rows);
      if (!rows.lacking()) {
        if (status.ok()) Commit(state, effects.rows());
        return status;
      }
      for (const uint64_t row : effects.rows().read()) {
        if (batch.rows().values().contains(row)) continue;
        const std::string value = rows_.contains(row) ? rows_.at(row) : "";
        (*batch.mutable_rows()->mutable_values())[row] = value;
        ++touched_.rows_read;
        touched_.bytes += value.size();
      }
    }
  }

  void Commit(const internal::v1::StoredPool& state, const internal::v1::RowEffects& effects) {
    EXPECT_TRUE(state_.ParseFromString(state.SerializeAsString()));
    touched_.bytes += state.ByteSizeLong();
    for (const auto& row : effects.written()) {
      ++touched_.rows_written;
      touched_.bytes += row.second.size();
      rows_[row.first] = row.second;
      if (row.second.empty()) rows_.erase(row.first);
    }
  }

  internal::v1::StoredPool state_;
  std::map<uint64_t, std::string> rows_;
  Touched touched_;
};

// Draws documents of all shapes, from so few keys that operations meet.
class PoolDraws {
 public:
  explicit PoolDraws(uint64_t seed) : random_(seed) {}

  size_t Below(size_t limit) { return random_.Next() % limit; }
  std::string Key() {
    static const std::string kOdd[] = {
        "", "\"\\\n\x01", "Grüße", std::string(256, 'k'), std::string(257, 'k'), std::string(5000, 'l')};
    return Below(8) == 0 ? kOdd[Below(std::size(kOdd))] : absl::StrCat("k", Below(Below(2) == 0 ? 3 : 200));
  }
  KeyPath Path() {
    KeyPath path(Below(60) == 0 ? 0 : 1 + Below(3));
    for (std::string& key : path) key = Key();
    return path;
  }
  ModelJson Object(size_t depth) {
    ModelJson object = ModelJson::object();
    for (size_t n = Below(depth > 1 && Below(3) == 0 ? 150 : 4); n > 0; --n) object[Key()] = Value(depth - 1);
    return object;
  }
  ModelJson Value(size_t depth) {
    switch (Below(depth == 0 ? 5 : 11)) {
      case 0:
        return std::string(Below(Below(100) == 0 ? 70'000 : 400), 's');
      case 1:
        return std::vector<int>(Below(200), 7);
      case 2:
        return nullptr;
      case 3:
      case 4:
        return Below(1000);
      case 5: {
        ModelJson chain = Value(0);
        for (size_t n = Below(50); n > 0; --n) chain = ModelJson::object({{"k0", std::move(chain)}});
        return Below(4) == 0 ? chain : Value(0);
      }
      default:
        return Object(depth);
    }
  }

 private:
  Random random_;
};

// Returns false if a value has the wrong type.
bool ApplyToModel(ModelJson& model, const PoolUpdate::Operation& operation) {
  const ModelJson value = ModelJson::parse(operation.has_set_json() ? operation.set_json() : "{}");
  if (operation.path().empty()) {
    model = value;
    return !operation.has_add_json();
  }
  ModelJson* parent = &model;
  for (int i = 0; i + 1 < operation.path_size(); ++i) {
    if (operation.remove() && !parent->contains(operation.path(i))) return true;
    parent = &*parent->emplace(operation.path(i), ModelJson::object()).first;
    if (!parent->is_object()) return false;
  }
  const std::string& key = *operation.path().rbegin();
  if (operation.remove()) parent->erase(key);
  if (operation.has_set_json()) (*parent)[key] = value;
  if (!operation.has_add_json()) return true;
  ModelJson& number = *parent->emplace(key, 0).first;
  if (!number.is_number()) return false;
  number = number.get<int>() + 1;
  return true;
}

std::string ReadFromModel(const ModelJson& model, const KeyPath& path) {
  const ModelJson* value = &model;
  for (const std::string& key : path) {
    if (!value->contains(key)) return "";
    value = &value->at(key);
  }
  const std::string json = value->dump();
  return json.size() > kMaxPoolReadBytes ? "OUT_OF_RANGE" : json;
}

TEST(PoolLayoutTest, APoolEqualsAPlainDocumentAndLeavesNoRowBehind) {
  for (uint64_t seed = 1; seed <= 8; ++seed) {
    PoolDraws draw(seed);
    PoolOverRows pool;
    ModelJson model = ModelJson::object();
    for (int step = 0; step < 120; ++step) {
      SCOPED_TRACE(absl::StrCat("seed ", seed, ", step ", step));
      PoolUpdate update;
      if (draw.Below(10) == 0) {
        // Shrinks a table.
        const std::string object = absl::StrCat("k", draw.Below(3));
        for (size_t i = draw.Below(20); i < 200; ++i)
          AddOperation(update, {object, absl::StrCat("k", i)}).set_remove(true);
      }
      for (size_t n = 1 + draw.Below(4); n > 0; --n) {
        const KeyPath path = draw.Path();
        PoolUpdate::Operation& operation = AddOperation(update, path);
        const size_t kind = draw.Below(6);
        if (kind == 0) operation.set_add_json("1");
        if (kind == 1) operation.set_remove(true);
        if (kind > 1) operation.set_set_json((path.size() < 2 ? draw.Object(2) : draw.Value(2)).dump());
      }
      ModelJson next = model;
      const bool valid = std::ranges::all_of(update.operations(),
                                             [&](const auto& operation) { return ApplyToModel(next, operation); });
      const absl::Status status = pool.Update(update);
      ASSERT_EQ(status.code(), valid ? absl::StatusCode::kOk : absl::StatusCode::kFailedPrecondition) << status;
      if (valid) model = std::move(next);
      ASSERT_EQ(JsonBytesOf(pool.state()), model.dump().size());
      const KeyPath path = step % 8 == 0 ? KeyPath() : draw.Path();
      ASSERT_EQ(pool.Read(path), ReadFromModel(model, path));
      if (draw.Below(3) == 0) pool.Purge(1 + draw.Below(30));
    }
    pool.PurgeAll();
    ASSERT_EQ(pool.Read({}), ReadFromModel(model, {}));
    ASSERT_TRUE(pool.Remove({}).ok());
    pool.PurgeAll();
    EXPECT_EQ(pool.rows(), 0) << "seed " << seed;
    EXPECT_EQ(pool.state().document(), "{}");
  }
}

// Adds members of about 40 bytes to the object "wide".
void FillWide(PoolOverRows& pool, int from, int to) {
  for (int first = from; first < to; first += 1000) {
    PoolUpdate update;
    for (int i = first; i < first + 1000; ++i) {
      AddOperation(update, {"wide", absl::StrCat("key", i)}).set_set_json("\"a value that has thirty bytes\"");
    }
    ASSERT_EQ(pool.Update(update), absl::OkStatus());
  }
}

TEST(PoolLayoutTest, ACallTouchesOnlyTheRowsOfItsPathWhateverThePoolsSize) {
  PoolOverRows pool;
  KeyPath deep(31, "deep");
  deep.emplace_back("n");
  ASSERT_TRUE(pool.Set(deep, 1).ok());
  ASSERT_TRUE(pool.Set({"text"}, std::string(900'000, 't')).ok());
  for (const auto& [from, to] : {std::pair(0, 1000), std::pair(1000, 60'000)}) {
    FillWide(pool, from, to);
    for (const KeyPath& path : {KeyPath{"wide", "key7"}, KeyPath{"wide", "new"}, deep}) {
      SCOPED_TRACE(absl::StrCat(to, " members, at ", path.back()));
      ASSERT_TRUE(pool.Set(path, to).ok());
      EXPECT_LE(pool.touched().rows_read, 4);
      EXPECT_LE(pool.touched().rows_written, 4);
      EXPECT_LE(pool.touched().bytes, 8192);
      EXPECT_EQ(pool.Read(path), absl::StrCat(to));
      EXPECT_LE(pool.touched().rows_read, 3);
      EXPECT_LE(pool.touched().bytes, 4096);
    }
  }
  EXPECT_EQ(pool.Read({"wide"}), "OUT_OF_RANGE");
  EXPECT_LE(pool.touched().rows_read, 1);
  for (const char* key : {"wide", "text"}) {
    ASSERT_TRUE(pool.Remove({key}).ok());
    EXPECT_LE(pool.touched().rows_read + pool.touched().rows_written, 2);
  }
  EXPECT_GT(pool.rows(), 2000);
  pool.PurgeAll();
  EXPECT_LE(pool.rows(), 2);
}

TEST(PoolLayoutTest, AnObjectThatHasShrunkIsCheapToRead) {
  PoolOverRows pool;
  FillWide(pool, 0, 3000);
  for (int first = 0; first < 3000; first += 1000) {
    PoolUpdate update;
    for (int i = std::max(first, 20); i < first + 1000; ++i) {
      AddOperation(update, {"wide", absl::StrCat("key", i)}).set_remove(true);
    }
    ASSERT_TRUE(pool.Update(update).ok());
  }
  EXPECT_EQ(ModelJson::parse(pool.Read({"wide"})).size(), 20);
  EXPECT_LE(pool.touched().rows_read, 2);
}

TEST(PoolLayoutTest, WhatCannotBeCommittedOrReadBackIsRefusedAndDamageIsReported) {
  PoolOverRows pool;
  // Each number grows to 16 bytes.
  const auto numbers = [](int count) {
    std::string json = "[1e13";
    for (int i = 1; i < count; ++i) json += ",1e13";
    return json + "]";
  };
  PoolUpdate unreadable, too_large;
  AddOperation(unreadable, {"a"}).set_set_json(numbers(130'000));
  for (const char* key : {"a", "b"}) AddOperation(too_large, {key}).set_set_json(numbers(100'000));
  EXPECT_TRUE(absl::IsOutOfRange(pool.Update(unreadable)));
  EXPECT_TRUE(absl::IsOutOfRange(pool.Update(too_large)));
  EXPECT_EQ(pool.Read({}), "{}");

  FillWide(pool, 0, 1000);
  pool.LoseRow();
  EXPECT_EQ(pool.Read({}), "DATA_LOSS");
  EXPECT_TRUE(pool.Remove({"wide"}).ok());
  pool.PurgeAll();
  EXPECT_EQ(pool.rows(), 0);
}

ModelJson ObjectWithKeys(size_t count, const std::string& prefix = "") {
  ModelJson object = ModelJson::object();
  for (size_t i = 0; i < count; ++i) object[absl::StrCat(prefix, i)] = "a value of some size, such as a player's";
  return object;
}

void ExpectListedOnce(const ModelJson& object, std::map<std::string, int> listed) {
  for (const auto& member : object.items()) ASSERT_EQ(listed[member.key()], 1) << member.key();
}

TEST(PoolKeysTest, PagesHaveABoundedCostForManyKeysAndForLongOnes) {
  for (const ModelJson& object : {ObjectWithKeys(20'000), ObjectWithKeys(30, std::string(40'000, 'k'))}) {
    PoolOverRows pool;
    ASSERT_TRUE(pool.Set({}, object).ok());
    ExpectListedOnce(object, pool.Keys(10'000, [] {}).value());
  }
}

TEST(PoolKeysTest, ALastingKeyIsListedOnceWhileTheObjectGrowsShrinksAndIsReplaced) {
  for (const size_t count : {2U, 9U, 60U, 150U}) {
    const ModelJson lasting = ObjectWithKeys(count);
    PoolOverRows pool;
    ASSERT_TRUE(pool.Set({}, lasting).ok());
    int page = 0;
    const auto change = [&] {
      PoolUpdate update;
      if (++page % 7 == 0) AddOperation(update, {}).set_set_json(lasting.dump());
      for (int i = 0; i < 40; ++i) {
        PoolUpdate::Operation& operation = AddOperation(update, {absl::StrCat("passing", i)});
        page % 2 == 0 ? operation.set_remove(true) : operation.set_set_json(ModelJson(std::string(200, 'x')).dump());
      }
      ASSERT_TRUE(pool.Update(update).ok());
    };
    ExpectListedOnce(lasting, pool.Keys(static_cast<uint32_t>(1 + count / 4), change).value());
  }
}

TEST(PoolKeysTest, APageTokenDoesNotGrowWithoutLimit) {
  PoolOverRows pool;
  const auto replace = [&] { ASSERT_TRUE(pool.Set({}, ObjectWithKeys(200)).ok()); };
  replace();
  EXPECT_TRUE(absl::IsAborted(pool.Keys(1, replace).status()));
}

}  // namespace
}  // namespace troupe
