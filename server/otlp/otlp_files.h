// The files of --otlp-ca and --otlp-headers-file, read and checked.
#ifndef TROUPE_SERVER_OTLP_OTLP_FILES_H_
#define TROUPE_SERVER_OTLP_OTLP_FILES_H_

#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"

namespace troupe {

// As in NodeConfig, which has checked the endpoint.
struct OtlpSettings {
  std::string endpoint;
  std::string ca_file;
  std::string headers_file;
};

struct OtlpFiles {
  std::string ca;  // PEM text; empty for the system's CAs
  std::vector<std::pair<std::string, std::string>> headers;
};

// Errors are INVALID_ARGUMENT, and quote nothing from the files.
absl::StatusOr<OtlpFiles> LoadOtlpFiles(const OtlpSettings& settings);

}  // namespace troupe

#endif  // TROUPE_SERVER_OTLP_OTLP_FILES_H_
