#include "kvstore/directory/directory_removal.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>

#include "absl/time/clock.h"

namespace troupe {
namespace {

constexpr absl::Duration kRemovalPollInterval = absl::Milliseconds(2);

}  // namespace

DirectoryRemoval::Counts DirectoryRemoval::CountFiles() const {
  Counts counts;
  for (const auto& [path, file] : files_) {
    if (guard_->Find(path) != file) continue;  // the node itself has deleted or replaced it
    // Resolve follows a directory that was only moved, whose files must not count as deleted.
    const bool deleted = access(guard_->Resolve(path).c_str(), F_OK) != 0 && errno == ENOENT;
    ++(deleted ? counts.deleted : counts.remaining);
  }
  return counts;
}

DirectoryRemoval::Outcome DirectoryRemoval::Await() const {
  const auto is_damaged = [](const auto& each) { return each.second->FindDamage(each.first).has_value(); };
  if (std::ranges::none_of(guard_->List(), is_damaged)) return Outcome::kIntact;
  size_t most_deleted = 0;
  auto deadline = std::chrono::steady_clock::now();
  while (true) {
    const Counts counts = CountFiles();
    // If log/ or state/ is a link to another volume, its files outlast the directory.
    if ((counts.deleted > 0 && counts.remaining == 0) || guard_->directories().RootWasDeleted()) {
      return Outcome::kRemoved;
    }
    if (counts.deleted > most_deleted) {
      most_deleted = counts.deleted;
      deadline = std::chrono::steady_clock::now() + patience_;
    }
    if (std::chrono::steady_clock::now() >= deadline) return Outcome::kDamaged;
    absl::SleepFor(kRemovalPollInterval);
  }
}

void DirectoryRemoval::DeleteLeftovers() const {
  HeldDirectories& directories = guard_->directories();
  // The removal may still be running, and some programs fail if a file vanishes under them.
  const auto deadline = std::chrono::steady_clock::now() + patience_;
  while (!directories.RootWasDeleted() && std::chrono::steady_clock::now() < deadline) {
    absl::SleepFor(kRemovalPollInterval);
  }
  bool found_leftovers = false;
  for (const auto& [path, file] : guard_->List()) {
    const bool is_in_place = !file->FindDamage(path).has_value();
    if (is_in_place) found_leftovers |= guard_->Delete(path).ok();
  }
  // Without leftovers, nothing was in the removal's way. It has spared any directories on purpose, as `rm -rf n1/*`
  // does.
  if (found_leftovers) directories.RemoveEmpty();
}

}  // namespace troupe
