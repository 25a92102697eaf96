// What the commands topic and pool share.
#ifndef TROUPE_APPS_CLI_COMMANDS_MESSAGING_INPUT_H_
#define TROUPE_APPS_CLI_COMMANDS_MESSAGING_INPUT_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "apps/cli/commands/command_call.h"
#include "support/byte_size.h"
#include "support/text.h"

namespace troupe {

// A positive number of bytes, with or without a unit.
inline absl::StatusOr<uint64_t> ParseMessagingSize(const std::string& text) {
  uint64_t bytes = 0;
  if (!absl::SimpleAtoi(text, &bytes)) bytes = ParseByteSize(text).value_or(0);
  if (bytes > 0) return bytes;
  return absl::InvalidArgumentError(Quoted(text, kMaxShownValueBytes) + " is not a size, such as 4096, 512KiB or 1GB");
}

// A topic or pool that does not exist gives kNo. For a change, `check` is the command that shows whether it was made.
inline ExitCode MessagingFailed(Printer& print, const absl::Status& error, const char* check = nullptr) {
  // Effect::kWrites would advise reading a key.
  if (absl::IsNotFound(error)) return print.Error(FailureText(error, Effect::kReads), ExitCode::kNo);
  const ExitCode code = print.Failed(error, Effect::kReads);
  if (check != nullptr && OutcomeUnknown(error)) {
    print.Note(absl::StrCat("  the change may still take effect; check with `troupe ", check, "`"));
  }
  return code;
}

// In run_topic_messages.cc.
ExitCode RunTopicAppend(CommandCall call);
ExitCode RunTopicRead(CommandCall call);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_MESSAGING_INPUT_H_
