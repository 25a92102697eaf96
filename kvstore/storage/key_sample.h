// Estimates the number of live keys of one shard in constant memory, by adaptive sampling: it keeps the keys whose
// hashes end in a number of zero bits, and adds a bit whenever there are too many. A key is always sampled or never, so
// overwrites do not count twice and no write has to read the previous value. The whole key is hashed, so hash tags do
// not skew the sample. Not thread-safe.
#ifndef TROUPE_KVSTORE_STORAGE_KEY_SAMPLE_H_
#define TROUPE_KVSTORE_STORAGE_KEY_SAMPLE_H_

#include <cstddef>
#include <cstdint>
#include <unordered_map>

namespace troupe {

class KeySample {
 public:
  static constexpr size_t kMaxSize = 2048;
  // The standard error is at most 1/sqrt(size): 5 % at this size.
  static constexpr size_t kMinSize = 400;

  // `hash` is a uniform hash of the key; `bytes` is the size of key and value.
  void Put(uint64_t hash, uint64_t bytes);
  void Erase(uint64_t hash);

  uint64_t keys() const { return bytes_by_hash_.size() * one_in_; }
  uint64_t bytes() const { return sampled_bytes_ * one_in_; }
  // The size of the sampled keys and their values, not scaled.
  uint64_t sampled_bytes() const { return sampled_bytes_; }
  // Whether every key is in the sample.
  bool exact() const { return one_in_ == 1; }
  // Whether deletions have left too few keys for a good estimate. Only a new sample helps then.
  bool depleted() const { return !exact() && bytes_by_hash_.size() < kMinSize; }

 private:
  bool Selects(uint64_t hash) const { return (hash & (one_in_ - 1)) == 0; }

  uint64_t one_in_ = 1;  // a power of two
  uint64_t sampled_bytes_ = 0;
  std::unordered_map<uint64_t, uint64_t> bytes_by_hash_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_KEY_SAMPLE_H_
