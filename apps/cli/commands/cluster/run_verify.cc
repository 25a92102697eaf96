// verify: whether all copies of all keys are equal, and the files of the nodes whole.
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "apps/cli/backup/backup_parallel.h"
#include "apps/cli/backup/shard_walk.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/patience.h"
#include "apps/cli/output/progress_line.h"
#include "kvstore/keyspace/slots.h"
#include "support/text.h"

namespace troupe {
namespace {

// How long the other copies may take once one of them does not answer at all.
constexpr absl::Duration kForTheOthers = absl::Seconds(2);
// To read all files of a node may take so long.
constexpr absl::Duration kLongestNode = absl::Hours(2);

// Compares the copies of shards, and remembers which nodes' copies it could not compare.
class CopyComparison {
 public:
  CopyComparison(CommandCall call, const KvApi::MemberList& members, ProgressLine& progress)
      : call_(call), progress_(progress) {
    for (const KvApi::MemberView& member : members.members) {
      if (member.state != "alive") silent_.insert(member.name);
    }
  }

  // Several threads may call this at once, but not during Record.
  absl::StatusOr<BackupApi::ShardCopies> Compare(uint32_t shard) const {
    Patience patience(call_, progress_);
    std::optional<BackupApi::ShardCopies> copies;
    // By node. The last attempt may have too little time left to find the same error again.
    std::map<std::string, std::string> causes;
    const absl::Status compared = patience.Try([&]() -> absl::Status {
      // Copies that were not ready go on with their hashes meanwhile.
      const absl::Duration timeout = hangs_ ? std::min(kForTheOthers, patience.left()) : patience.left();
      auto answer = call_.api.backup().VerifyShard(shard, copies.has_value() ? copies->place : 0, timeout);
      if (!answer.ok()) return answer.status();
      copies = *std::move(answer);
      for (const BackupApi::Copy& copy : copies->copies) {
        if (!copy.not_ready) causes[copy.node] = copy.error;
      }
      const auto failed = std::find_if(copies->copies.begin(), copies->copies.end(), [this](const auto& copy) {
        return !copy.error.empty() && !silent_.contains(copy.node);
      });
      if (failed == copies->copies.end()) return absl::OkStatus();
      // A copy that has just got its state from another one has missed the place, and needs a new one.
      if (!failed->not_ready) copies->place = 0;
      return absl::UnavailableError(failed->error);
    });
    if (!copies.has_value()) return compared;
    for (BackupApi::Copy& copy : copies->copies) {
      if (!copy.error.empty() && !causes[copy.node].empty()) copy.error = causes[copy.node];
    }
    return *std::move(copies);
  }

  void Record(const BackupApi::ShardCopies& copies) {
    progress_.Add(copies.keys);
    bytes_ += copies.bytes;
    for (const BackupApi::Copy& copy : copies.copies) {
      if (!copy.error.empty()) {
        silent_.insert(copy.node);
        hangs_ |= copy.not_ready;
        auto& [shards, why] = uncompared_[copy.node];
        ++shards;
        why = copy.error;
      } else if (!copy.differs_in.empty()) {
        differ_ = true;
        TellDifference(copies.shard_id, copy);
      }
    }
  }

  // Says which copies were not compared. Returns whether all are equal.
  bool Finish() {
    for (const auto& [node, of_node] : uncompared_) {
      const auto& [shards, why] = of_node;
      if (call_.print.format() == Format::kJson) {
        call_.print.Line(
            JsonObject().Text("node", node).Number("copies_not_compared", shards).Text("error", why).ToString());
      } else {
        call_.print.Line(absl::StrCat(Harmless(node), ": ", Counted(shards, "replica was", "replicas were"),
                                      " not compared: ", Harmless(why)));
      }
    }
    return !differ_ && uncompared_.empty();
  }
  uint64_t bytes() const { return bytes_; }

 private:
  void TellDifference(uint32_t shard, const BackupApi::Copy& copy) {
    std::vector<std::string> ranges;
    for (const auto& [first, last] : copy.differs_in) ranges.push_back(absl::StrFormat("%04x-%04x", first, last));
    if (call_.print.format() == Format::kJson) {
      std::vector<std::string> items;
      for (const std::string& range : ranges) items.push_back(JsonString(range));
      call_.print.Line(JsonObject()
                           .Text("node", copy.node)
                           .Number("shard", shard)
                           .Raw("differs_in_slots", JsonArray(items))
                           .ToString());
      return;
    }
    if (ranges.size() > 3) ranges.resize(3);
    std::string text;
    for (const std::string& range : ranges) absl::StrAppend(&text, text.empty() ? "" : ", ", range);
    call_.print.Line(absl::StrCat(Harmless(copy.node), ": the replica of shard ", shard, " differs from the others in ",
                                  Counted(copy.differs_in.size(), "range", "ranges"), " of slots: ", text));
  }

  const CommandCall call_;
  ProgressLine& progress_;
  std::set<std::string> silent_;  // nodes that are not waited for
  bool hangs_ = false;            // whether one of them does not even refuse
  std::map<std::string, std::pair<uint64_t, std::string>> uncompared_;
  bool differ_ = false;
  uint64_t bytes_ = 0;
};

ExitCode CompareAllShards(CommandCall call, uint32_t shards, CopyComparison& comparison) {
  CallWindow window;
  for (ShardWalk walk; !walk.done();) {
    const uint32_t first = walk.position();
    shards = std::max(shards, first + 1);
    std::vector<absl::StatusOr<BackupApi::ShardCopies>> results(std::min<size_t>(window.size(), shards - first));
    const auto compare = [&](size_t i) {
      results[i] = comparison.Compare(first + static_cast<uint32_t>(i));
      return results[i].status();
    };
    window.Run(results.size(), compare).IgnoreError();
    if (call.print.interrupted()) return call.print.Interrupted();
    for (uint32_t i = 0; i < results.size() && walk.position() == first + i; ++i) {
      const absl::StatusOr<BackupApi::ShardCopies>& copies = results[i];
      if (!copies.ok())
        return call.print.Failed(copies.status(), Printer::Effect::kReads, absl::StrCat("shard ", first + i));
      shards = std::max(shards, copies->shards);
      const absl::StatusOr<bool> is_next = walk.Advance(copies->first_bucket, copies->last_bucket);
      if (!is_next.ok()) return call.print.Failed(is_next.status(), Printer::Effect::kReads);
      if (*is_next) comparison.Record(*copies);
    }
  }
  return ExitCode::kDone;
}

// Returns whether the files of all nodes that are alive are whole.
absl::StatusOr<bool> VerifyAllFiles(CommandCall call, const KvApi::MemberList& members, ProgressLine& progress) {
  bool whole = true;
  for (const KvApi::MemberView& member : members.members) {
    if (member.state != "alive") continue;
    Patience patience(call, progress);
    const absl::Time until = absl::Now() + kLongestNode;
    absl::StatusOr<std::string> damage = absl::UnknownError("not asked yet");
    const absl::Status read = patience.Try([&] {
      damage = call.api.backup().VerifyFiles(member.name, patience.left());
      // The node goes on reading while nobody waits.
      if (absl::IsDeadlineExceeded(damage.status()) && absl::Now() < until) patience.Renew();
      return damage.status();
    });
    if (call.print.interrupted() || NoNodeAnswered(read)) return read;
    if (read.ok() && damage->empty()) continue;
    whole = false;
    const std::string why = read.ok() ? *damage : absl::StrCat("not checked: ", read.message());
    if (call.print.format() == Format::kJson) {
      call.print.Line(JsonObject().Text("node", member.name).Text("files", why).ToString());
    } else {
      call.print.Line(absl::StrCat(Harmless(member.name), ": files: ", Harmless(why)));
    }
  }
  return whole;
}

}  // namespace

static ExitCode RunVerify(CommandCall call) {
  const auto status = call.api.GetStatus(call.invocation.settings.timeout);
  if (!status.ok()) return call.print.Failed(status.status(), Printer::Effect::kReads);
  const auto members = call.api.ListMembers(call.invocation.settings.timeout);
  if (!members.ok()) return call.print.Failed(members.status(), Printer::Effect::kReads);
  ProgressLine progress(call.print.console(), "compared");
  CopyComparison comparison(call, *members, progress);
  if (const ExitCode code = CompareAllShards(call, status->shards, comparison); code != ExitCode::kDone) return code;
  bool well = comparison.Finish();
  if (call.invocation.Has("--full")) {
    const absl::StatusOr<bool> whole = VerifyAllFiles(call, *members, progress);
    if (call.print.interrupted()) return call.print.Interrupted();
    if (!whole.ok()) return call.print.Failed(whole.status(), Printer::Effect::kReads);
    well &= *whole;
  }
  if (call.print.format() == Format::kJson) {
    JsonObject json;
    json.Bool("ok", well).Number("keys", progress.keys()).Number("bytes", comparison.bytes());
    call.print.Line(json.Number("keyspace_keys", status->keyspace_keys).ToString());
  } else if (well) {
    // The hashes cover the rows of keyspaces too, but the replicas count only native keys.
    const std::string keyspaces =
        status->keyspace_keys == 0 ? "" : ", and " + Counted(status->keyspace_keys, "key", "keys") + " in keyspaces";
    call.print.Ok(absl::StrCat("all replicas are equal: ", Counted(progress.keys(), "key", "keys"), ", ",
                               SizeText(comparison.bytes()), keyspaces));
  }
  return well ? ExitCode::kDone : ExitCode::kUnhealthy;
}

Command DefineVerify() {
  return {.name = "verify",
          .run = RunVerify,
          .flags = {{"--full", "", "also verify the checksums of the data files on every live node"}},
          .summary = "check that all replicas hold the same data",
          .details =
              "The replicas of each shard hash their data at the same log index. Replicas that differ or cannot\n"
              "be compared are reported, and the exit code is 6. Waits up to --timeout (default 30s) for a\n"
              "replica.",
          .examples = "verify\nverify --full"};
}

}  // namespace troupe
