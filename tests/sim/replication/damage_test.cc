// What a disk may do to a node that was stopped: bytes flip, files are cut, gone, or of an older moment. In a cluster
// of three the node must then start and be whole again, or refuse with a sentence that says how to replace its copy,
// and no answer may ever be wrong.
//
// TROUPE_DAMAGES=n flips n bytes, and TROUPE_SEED=n others than usual.
#include <cstdlib>
#include <iostream>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/storage/testing/table_files.h"
#include "tests/sim/harness/rocksdb_disk.h"
#include "tests/sim/harness/sim_cluster.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

constexpr Duration kRecovery = absl::Seconds(20);
constexpr int kKeys = 40;

// The kinds of files that a node relies on.
struct FileKind {
  const char* name;
  const char* directory;
  const char* part;  // some of the file's name
};
constexpr FileKind kKinds[] = {{"records of the log", "/log/", ".log"},
                               {"tables of the log", "/log/", ".sst"},
                               {"manifest of the log", "/log/", "MANIFEST"},
                               {"current manifest of the log", "/log/", "CURRENT"},
                               {"mark of the log", "/log.mark", ""},
                               {"tables of the state", "/state/", ".sst"},
                               {"manifest of the state", "/state/", "MANIFEST"},
                               {"current manifest of the state", "/state/", "CURRENT"}};

class DamageTest : public testing::Test {
 protected:
  DamageTest() : cluster_(FirstSeed()), random_(Random(FirstSeed()).Split("damage")) {
    cluster_.make_disk = [this] {
      std::unique_ptr<RocksDbSimDisk> disk = NewRocksDbDisk();
      disks_.push_back(disk.get());
      return disk;
    };
    for (const char* node : {"n1", "n2", "n3"}) cluster_.Start(node);
    AwaitHealth("at the beginning");
  }

  // Starts a node, or does what it said when it ended or refused to start.
  void Start(const std::string& node, const std::string& when) {
    if (!absl::StrContains(cluster_.refused(node), "--reinitialize")) cluster_.Start(node);
    if (cluster_.up(node)) return;
    const std::string why = cluster_.refused(node);
    ASSERT_TRUE(absl::StrContains(why, "--reinitialize")) << when << ": " << why;
    ++refused_;
    cluster_.Replace(node);
    cluster_.Start(node);
  }

  // A node that ends itself is started again, as a service manager does.
  void AwaitHealth(const std::string& when) {
    const auto healthy = [&] {
      for (const char* node : {"n2", "n3"}) Start(node, when);
      return cluster_.NodesMayFail("n1") == 1;
    };
    ASSERT_TRUE(cluster_.simulator().RunUntil(healthy, kRecovery)) << when << "\n" << WhatHappened();
  }

  std::string WhatHappened() {
    std::string text;
    for (const char* name : {"n1", "n2", "n3"}) {
      absl::StrAppend(&text, name, ": ", cluster_.runs(name), " runs; ", cluster_.refused(name), "\n");
      if (!cluster_.up(name)) continue;
      std::vector<NodeEvent> events = cluster_.node(name)->health().events().After(0);
      if (events.size() > 10) events.erase(events.begin(), events.end() - 10);
      for (const NodeEvent& event : events) absl::StrAppend(&text, "  ", event.subject, ": ", event.text, "\n");
    }
    std::optional<absl::StatusOr<cluster::v1::GetShardMapResponse>> map;
    cluster_.node("n1")->cluster_service().GetShardMap({}, absl::Seconds(5), [&](auto answer) { map = answer; });
    cluster_.simulator().RunUntil([&] { return map.has_value(); }, absl::Seconds(10));
    for (const auto& shard : (**map).shards()) absl::StrAppend(&text, shard.ShortDebugString(), "\n");
    return text;
  }

  void WriteSome() {
    for (int i = 0; i < kKeys; ++i) {
      const std::string key = absl::StrCat("key", i), value = absl::StrCat("value ", ++written_, std::string(200, 'x'));
      if (random_.PerMille(500)) continue;
      // A node that finds damage later, when it merges its files, ends itself then, maybe beside the one that is
      // stopped.
      absl::Status written = cluster_.Set("n1", key, value).status();
      for (int tries = 0; tries < 3 && !written.ok(); ++tries) {
        for (const char* node : {"n2", "n3"}) Start(node, "while writing");
        written = cluster_.Set("n1", key, value).status();
      }
      ASSERT_TRUE(written.ok()) << written << "\n" << WhatHappened();
      content_[key] = value;
    }
  }

  void CheckAll(const std::string& when) {
    for (const auto& [key, value] : content_) {
      ASSERT_EQ(cluster_.Get("n1", key), value) << when;
    }
    for (const ShardId shard : cluster_.shard_map().shards()) {
      // A copy that gets its state from another one just now cannot be compared.
      std::string differences = "never compared";
      for (int tries = 0; tries < 20 && !differences.empty() && !HasFailure(); ++tries) {
        if (tries > 0) cluster_.simulator().RunFor(absl::Seconds(1));
        AwaitHealth(when);
        differences = Compare(shard);
      }
      ASSERT_EQ(differences, "") << when;
    }
  }

  // What is wrong with the copies of a shard; empty if they are equal.
  std::string Compare(ShardId shard) {
    kv::v1::VerifyShardRequest request;
    request.set_shard(shard);
    std::optional<absl::StatusOr<kv::v1::VerifyShardResponse>> verified;
    cluster_.node("n1")->backup().VerifyShard(request, absl::Seconds(5), [&](auto answer) { verified = answer; });
    cluster_.simulator().RunUntil([&] { return verified.has_value(); }, absl::Seconds(10));
    if (!verified->ok()) return verified->status().ToString();
    std::string differences = (*verified)->copies_size() == 3 ? "" : "there are not three copies";
    for (const auto& copy : (*verified)->copies()) {
      if (!copy.error().empty())
        absl::StrAppend(&differences, "shard ", shard, " on ", copy.node(), ": ", copy.error());
      if (copy.first_slots_size() > 0) absl::StrAppend(&differences, "shard ", shard, " on ", copy.node(), " differs");
    }
    return differences;
  }

  // Stops a node, lets `damage` change its files, and sees to it that all is well in the end.
  void Survive(const std::function<std::string(ForgetfulFileSystem&)>& damage) {
    WriteSome();
    const size_t victim = 1 + random_.Below(2);  // n1 is asked what the cluster is like
    const std::string node = absl::StrCat("n", victim + 1);
    cluster_.Kill(node);
    const std::string when = absl::StrCat(damage(disks_[victim]->files()), " of ", node);
    WriteSome();
    Start(node, when);
    AwaitHealth(when);
    if (!HasFailure()) CheckAll(when);
  }

  // The path of a file of this kind; empty if there is none with anything in it.
  std::string Pick(const ForgetfulFileSystem& files, const FileKind& kind) {
    std::vector<std::string> found;
    for (const auto& [path, size] : files.Files()) {
      if (absl::StartsWith(path, kind.directory) && absl::StrContains(path, kind.part) && size > 0)
        found.push_back(path);
    }
    return found.empty() ? "" : found[random_.Below(found.size())];
  }

  SimCluster cluster_;
  Random random_;
  std::vector<RocksDbSimDisk*> disks_;
  std::map<std::string, std::string> content_;
  uint64_t written_ = 0;
  int refused_ = 0;
};

TEST_F(DamageTest, AFlippedByteIsFoundOrDoesNoHarmAndTheCopyIsRebuilt) {
  const char* many = std::getenv("TROUPE_DAMAGES");
  const int damages = many == nullptr ? 30 : std::atoi(many);
  std::map<std::string, int> flipped;
  for (int i = 0; i < damages && !HasFailure(); ++i) {
    Survive([&](ForgetfulFileSystem& files) -> std::string {
      for (int kind = i;; ++kind) {
        const FileKind& wanted = kKinds[static_cast<size_t>(kind) % std::size(kKinds)];
        const std::string path = Pick(files, wanted);
        if (path.empty()) continue;
        ++flipped[wanted.name];
        const size_t at = random_.Below(files.Files().at(path));
        files.Edit(path, [&](std::string& content) { content[at] ^= static_cast<char>(1 << random_.Below(8)); });
        return absl::StrCat("damage ", i, ": byte ", at, " of ", path);
      }
    });
  }
  for (const auto& [kind, count] : flipped) std::cout << count << " bytes flipped in the " << kind << "\n";
  std::cout << refused_ << " starts refused, and the copies replaced\n";
  EXPECT_GT(refused_, 0);
  EXPECT_LT(refused_, damages);
}

TEST_F(DamageTest, FilesThatAreCutOrGoneAreFoundAndTheCopyIsRebuilt) {
  for (size_t kind = 0; kind < std::size(kKinds) && !HasFailure(); ++kind) {
    for (const bool gone : {false, true}) {
      Survive([&](ForgetfulFileSystem& files) -> std::string {
        const std::string path = Pick(files, kKinds[kind]);
        if (path.empty()) return absl::StrCat("nothing in the ", kKinds[kind].name);
        if (gone) {
          EXPECT_TRUE(files.DeleteFile(path, {}, nullptr).ok());
        } else {
          files.Edit(path, [](std::string& content) { content.resize(content.size() / 2); });
        }
        return absl::StrCat(gone ? "loss of " : "half of ", path);
      });
    }
  }
}

TEST_F(DamageTest, FilesOfAnOlderMomentOrOfAnotherNodeAreFoundAndTheCopyIsRebuilt) {
  std::map<std::string, std::string> older[3];
  const auto keep = [&](ForgetfulFileSystem& files) -> std::string {
    for (size_t i = 0; i < 3; ++i) {
      if (&disks_[i]->files() == &files) older[i] = files.Read("/");
    }
    return "nothing";
  };
  for (int i = 0; i < 6; ++i) Survive(keep);
  for (const char* part : {"/log/", "/state/", "/log"}) {  // the last one is the log with its mark
    for (const bool of_another : {false, true}) {
      Survive([&](ForgetfulFileSystem& files) -> std::string {
        const size_t self = &disks_[1]->files() == &files ? 1 : 2;
        std::map<std::string, std::string> by;
        for (const auto& [path, content] : older[of_another ? 3 - self : self]) {
          if (absl::StartsWith(path, part)) by[path] = content;
        }
        files.Replace(part, by);
        return absl::StrCat(of_another ? "another node's " : "an older ", part);
      });
    }
  }
}

TEST_F(DamageTest, ALaggingNodeGetsNoTruncatedSnapshotFromAStoreWithHundredsOfTables) {
  cluster_.Kill("n3");
  for (int i = 0; i < 800; ++i) {
    const std::string key = absl::StrCat("large", i);
    ASSERT_TRUE(cluster_.Set("n1", key, content_[key] = std::string(4100, 'x')).ok());
  }
  cluster_.Kill("n2");
  ForgetfulFileSystem& files = disks_[1]->files();
  const auto machine = MachineWith({&files, [](ForgetfulFileSystem*) {}});
  const std::vector<std::string> tables = SplitStateTables(machine.get(), "/state", /*table_bytes=*/4000);
  ASSERT_GT(tables.size(), 200u);
  cluster_.Start("n2");
  cluster_.simulator().RunFor(absl::Seconds(10));  // it takes back the lead of its shards
  for (size_t i = 20; i < tables.size(); i += 15) {
    if (files.Files().contains(tables[i])) files.Edit(tables[i], [](std::string& table) { table.back() ^= 1; });
  }
  AwaitHealth("after the snapshots");
  CheckAll("after the snapshots");
}

}  // namespace
}  // namespace troupe::sim
