// What the commands that read ranges of keys share.
#ifndef TROUPE_APPS_CLI_COMMANDS_KEYS_RUN_KEYS_H_
#define TROUPE_APPS_CLI_COMMANDS_KEYS_RUN_KEYS_H_

#include <string>

#include "apps/cli/commands/command_call.h"

namespace troupe {

inline constexpr Flag kFromFlag = {"--from", "KEY", "only this key and those above it", Argument::Kind::kKey};
inline constexpr Flag kToFlag = {"--to", "KEY", "only the keys below this one", Argument::Kind::kKey};
inline constexpr Flag kReverseFlag = {"--reverse", "", "print the same keys in descending order"};
inline constexpr Flag kSnapshotFlag = {"--snapshot", "", "read all keys at one point in time"};

std::string EntryJson(const KvApi::KeyValue& entry, bool with_value);
// The range of --from, --to and --reverse. Warns if its bounds seem to be swapped.
KvApi::KeyRange RangeOfFlags(CommandCall call);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_KEYS_RUN_KEYS_H_
