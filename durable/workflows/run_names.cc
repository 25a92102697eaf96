#include "durable/workflows/run_names.h"

#include <xxhash.h>

#include <cstddef>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "support/sha256.h"

namespace troupe::durable {
namespace {

constexpr size_t kMaxStepIdBytes = 256;
constexpr size_t kStepIdHashDigits = 32;

}  // namespace

std::string TargetOf(const std::string& name, const pb::StoredRun& run, const pb::RunRecord::Made& made) {
  const bool is_child = made.kind() == actor::v1::Run::Entry::CHILD;
  const std::string type = is_child ? made.name() : made.name().substr(0, made.name().rfind('.'));
  if (!made.child_id().empty()) return absl::StrCat(type, ":", made.child_id());
  std::string suffix = absl::StrCat("/", run.started_ms(), ".", run.epoch(), ".", made.entry());
  // A step's actor keeps nothing, but a child from before the rewind still exists.
  if (is_child && made.rewinds() != 0) absl::StrAppend(&suffix, ".", made.rewinds());
  if (name.size() + suffix.size() <= kMaxStepIdBytes) return absl::StrCat(type, ":", name, suffix);
  Sha256 hash;
  hash.Add(name);
  return absl::StrCat(type, ":", absl::BytesToHexString(hash.Finish()).substr(0, kStepIdHashDigits), suffix);
}

std::string StepIdOf(const std::string& name, const pb::StoredRun& run, const pb::RunRecord::Made& made) {
  const std::string text =
      absl::StrCat(name.size(), ":", name, run.origin().size(), ":", run.origin(), "/", run.epoch(), "/", made.entry(),
                   "/", made.rewinds(), "/", made.argument_hash(), "/", made.name());
  const XXH128_hash_t hash = XXH3_128bits(text.data(), text.size());
  return absl::StrCat(absl::Hex(hash.high64, absl::kZeroPad16), absl::Hex(hash.low64, absl::kZeroPad16));
}

std::string RequestContextOf(const pb::StoredRun& run, uint32_t entry) {
  return absl::StrCat("[", run.started_ms(), ",", run.epoch(), ",", entry, "]");
}

}  // namespace troupe::durable
