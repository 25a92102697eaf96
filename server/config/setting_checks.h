// Checks the values of the node's settings, each by itself and all together. Errors are kInvalidArgument.
#ifndef TROUPE_SERVER_CONFIG_SETTING_CHECKS_H_
#define TROUPE_SERVER_CONFIG_SETTING_CHECKS_H_

#include <map>
#include <string>

#include "absl/status/status.h"
#include "server/config/node_config.h"

namespace troupe {

struct GivenSetting {
  std::string value;
  std::string origin;  // as --print-config shows it
  std::string place;   // as errors name it
};
using GivenSettings = std::map<std::string, GivenSetting>;

// `setting.value` must be normalized.
absl::Status CheckSetting(const std::string& name, const GivenSetting& setting);

// `settings` has every setting of `config`, and each has passed CheckSetting.
absl::Status CheckCombination(const NodeConfig& config, const GivenSettings& settings);

// Fails unless --join lists exactly the nodes that --bootstrap-expect counts. Only a new node needs that.
absl::Status CheckBootstrapList(const NodeConfig& config);

// Fails if `value` contains PEM text, plain or in base64. It may be a private key, so the error does not quote it.
absl::Status RejectPem(const std::string& place, const std::string& value);

// Quotes and shortens a value for an error.
std::string QuotedValue(const std::string& value);

}  // namespace troupe

#endif  // TROUPE_SERVER_CONFIG_SETTING_CHECKS_H_
