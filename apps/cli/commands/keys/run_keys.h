// What the commands that read ranges of keys share.
#ifndef TROUPE_APPS_CLI_COMMANDS_KEYS_RUN_KEYS_H_
#define TROUPE_APPS_CLI_COMMANDS_KEYS_RUN_KEYS_H_

#include <functional>
#include <string>

#include "apps/cli/commands/command_call.h"

namespace troupe {

inline constexpr Flag kFromFlag = {"--from", "KEY", "only this key and those above it", Argument::Kind::kKey};
inline constexpr Flag kToFlag = {"--to", "KEY", "only the keys below this one", Argument::Kind::kKey};
inline constexpr Flag kReverseFlag = {"--reverse", "", "print the same keys in descending order"};
inline constexpr Flag kSnapshotFlag = {"--snapshot", "", "read all keys at one point in time, which is the default"};
inline constexpr Flag kNoSnapshotFlag = {"--no-snapshot", "", "read the shards at different times, which costs less"};

std::string EntryJson(const KvApi::KeyValue& entry, bool with_value);
// The range of --from, --to and --reverse. Warns if its bounds seem to be swapped.
KvApi::KeyRange RangeOfFlags(CommandCall call);
// A Command::check for the commands that take both flags.
absl::Status CheckSnapshotFlags(Invocation& invocation);
// Whether the flags leave the default of reading a snapshot.
bool WantsSnapshot(const Invocation& invocation);
// Calls `each` for every key of the query, from one snapshot if WantsSnapshot. Reports a failure or an interruption.
ExitCode ScanKeys(CommandCall call, KvApi::ScanQuery query, const std::function<void(const KvApi::KeyValue&)>& each);
// Reports a scan that has failed before it gave a key.
ExitCode ScanFailed(CommandCall call, const absl::Status& status);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_KEYS_RUN_KEYS_H_
