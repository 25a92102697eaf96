#include "actor/base/shared_buffer.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "actor/platform/platform.h"

namespace troupe {

SharedBuffer::SharedBuffer(std::string bytes) {
  auto owner = std::make_shared<const std::string>(std::move(bytes));
  view_ = *owner;
  owner_ = std::move(owner);
}

absl::StatusOr<SharedBuffer> SharedBuffer::MapFile(const std::string& path, size_t max_bytes) {
  absl::StatusOr<platform::MappedFile> mapped = absl::InvalidArgumentError("a path cannot contain a zero byte");
  if (path.find('\0') == std::string::npos) mapped = platform::MapFile(path, max_bytes);
  if (mapped.ok()) return SharedBuffer(std::move(mapped->mapping), mapped->bytes);
  return absl::Status(mapped.status().code(),
                      absl::StrCat("cannot map \"", absl::Utf8SafeCEscape(path), "\": ", mapped.status().message()));
}

absl::StatusOr<SharedBuffer> SharedBuffer::Slice(size_t offset, size_t length) const {
  if (offset > size() || length > size() - offset) {
    return absl::OutOfRangeError(
        absl::StrCat("a slice of ", length, " bytes at offset ", offset, " exceeds the buffer's ", size(), " bytes"));
  }
  return SharedBuffer(owner_, bytes().subspan(offset, length));
}

}  // namespace troupe
