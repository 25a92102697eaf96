// The directory of certificates, locked against other runs for as long as the object lives.
#ifndef TROUPE_APPS_CERTS_OUTPUT_DIRECTORY_H_
#define TROUPE_APPS_CERTS_OUTPUT_DIRECTORY_H_

#include <sys/types.h>

#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"

namespace troupe::certs {

class OutputDirectory {
 public:
  explicit OutputDirectory(std::string path) : path_(std::move(path)) {}
  OutputDirectory(const OutputDirectory&) = delete;
  OutputDirectory& operator=(const OutputDirectory&) = delete;
  ~OutputDirectory();

  // Creates the directory if it is missing, and locks it.
  absl::Status Open();

  std::string PathOf(const std::string& file) const;
  // None if the file does not exist.
  absl::StatusOr<std::optional<std::string>> Read(const std::string& file) const;
  // Atomic and durable. The file never has a wider mode than `mode`.
  absl::Status Write(const std::string& file, const std::string& text, mode_t mode) const;

 private:
  const std::string path_;
  int fd_ = -1;
};

}  // namespace troupe::certs

#endif  // TROUPE_APPS_CERTS_OUTPUT_DIRECTORY_H_
