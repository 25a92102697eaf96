#include "actor/base/caught_failure.h"

#include <exception>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "actor/base/type_name.h"

namespace troupe::internal {

absl::Status CaughtFailure() {
  try {
    throw;
  } catch (const std::exception& exception) {
    return absl::InternalError(
        absl::StrCat(TypeName(typeid(exception)), ": ", absl::Utf8SafeCEscape(exception.what())));
  } catch (...) {
    return absl::InternalError("an exception that is not a std::exception");
  }
}

}  // namespace troupe::internal
