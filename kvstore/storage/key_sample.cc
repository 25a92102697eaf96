#include "kvstore/storage/key_sample.h"

#include <utility>

namespace troupe {

void KeySample::Put(uint64_t hash, uint64_t bytes) {
  if (!Selects(hash)) return;
  sampled_bytes_ -= std::exchange(bytes_by_hash_[hash], bytes);
  sampled_bytes_ += bytes;
  while (bytes_by_hash_.size() > kMaxSize) {
    one_in_ *= 2;
    std::erase_if(bytes_by_hash_, [this](const auto& entry) { return !Selects(entry.first); });
    sampled_bytes_ = 0;
    for (const auto& [kept, kept_bytes] : bytes_by_hash_) sampled_bytes_ += kept_bytes;
  }
}

void KeySample::Erase(uint64_t hash) {
  if (!Selects(hash)) return;
  if (const auto entry = bytes_by_hash_.extract(hash)) sampled_bytes_ -= entry.mapped();
}

}  // namespace troupe
