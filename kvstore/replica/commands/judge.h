// Decides about writes: whether their conditions hold, and which versions they get. A pure function of the writes in
// their order and of what is there, so that all copies of a shard come to the same state.
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_JUDGE_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_JUDGE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kvstore/replica/commands/requests.h"

namespace troupe {

// A record whose value may be cut short. With one byte more than another value has, it still compares correctly.
struct PartialRecord : Record {
  size_t omitted_bytes = 0;
  std::optional<int64_t> number = std::nullopt;  // what the whole value denotes, if bytes were omitted

  size_t value_bytes() const { return value.size() + omitted_bytes; }
};
PartialRecord TruncateRecord(Record record, size_t max_value_bytes);

// The integer of 64 bits that the text denotes, if it is one.
std::optional<int64_t> ParseInteger(const std::string& value);
// The same for a key's value. A missing key, which is null, counts as 0.
std::optional<int64_t> IntegerOf(const PartialRecord* record);

// Keys with their records; none for a key that does not exist. batch_input.h says how much of a value must be there.
using KeyRecords = std::map<RowKey, std::optional<PartialRecord>>;

// Whether the write's outcome depends on the present record of its key. That of an overwrite without a condition does
// not.
bool NeedsRecord(const WriteKey& write);

// Shrinks the conditions of the writes without changing their outcomes; see WriteKey::hashed_bytes.
void HashComparedValues(WriteKeys& batch);
// Whether the record should be there when the write is judged. One that gives the key another end wants to know the
// former one, so that no trace of that is left.
inline bool WantsRecord(const WriteKey& write) { return NeedsRecord(write) || write.ttl_ms != 0 || write.lease != 0; }

// Evaluates one write of a request, as Judge does.
WriteOutcome JudgeOne(ShardId shard, const WriteKey& write, uint64_t clock, KeyRecords& records, uint64_t& revision,
                      std::vector<KeyWrite>& writes);

// Judges one request at a time of the shard's clock. `records` has the records of the keys for which a write wants
// them, as earlier writes left them, and is changed as the request changes them. `revision` counts the shard's writes.
// What has to be written is added to `writes`.
std::vector<WriteOutcome> Judge(ShardId shard, const WriteKeys& request, uint64_t clock, KeyRecords& records,
                                uint64_t& revision, std::vector<KeyWrite>& writes);

// Whether the request only overwrites keys, without conditions or TTLs, and `records` has none of these keys.
bool IsBlindOverwrite(const WriteKeys& request, const KeyRecords& records);
// Gives the same outcomes and writes for such a request as Judge, but moves its values instead of copying them twice.
// It leaves no records, so it serves only if no later request of the batch looks at these keys.
std::vector<WriteOutcome> OverwriteBlindly(ShardId shard, WriteKeys& request, uint64_t& revision,
                                           std::vector<KeyWrite>& writes);

// Removes a key that has reached its end, unless it was written since: then its former end is added to `stale`.
void EndKey(const Expiry& expiry, KeyRecords& records, uint64_t& revision, std::vector<KeyWrite>& writes,
            std::vector<Expiry>& stale);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_JUDGE_H_
