#include "kvstore/service/request_stats.h"

#include <utility>

namespace troupe {
namespace {

constexpr std::string_view kKvServicePath = "/troupe.kv.v1.KvService/";
constexpr std::pair<std::string_view, Operation> kCountedMethods[] = {{"Get", Operation::kGet},
                                                                      {"Set", Operation::kSet},
                                                                      {"Delete", Operation::kDelete},
                                                                      {"Increment", Operation::kIncrement},
                                                                      {"SetTtl", Operation::kSetTtl},
                                                                      {"BatchGet", Operation::kBatchGet},
                                                                      {"BatchWrite", Operation::kBatchWrite},
                                                                      {"List", Operation::kList},
                                                                      {"Scan", Operation::kScan},
                                                                      {"Txn", Operation::kTxn},
                                                                      {"DeleteRange", Operation::kDeleteRange},
                                                                      {"Session", Operation::kSession}};

bool IsFailure(absl::StatusCode code) {
  switch (code) {
    case absl::StatusCode::kOk:
    case absl::StatusCode::kNotFound:
    case absl::StatusCode::kFailedPrecondition:
    case absl::StatusCode::kAlreadyExists:
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kOutOfRange:
    case absl::StatusCode::kCancelled:
    case absl::StatusCode::kUnauthenticated:
    case absl::StatusCode::kPermissionDenied:
      return false;
    default:
      return true;
  }
}

}  // namespace

std::string_view NameOf(Operation operation) {
  switch (operation) {
    case Operation::kGet:
      return "get";
    case Operation::kSet:
      return "set";
    case Operation::kDelete:
      return "delete";
    case Operation::kIncrement:
      return "increment";
    case Operation::kSetTtl:
      return "set_ttl";
    case Operation::kBatchGet:
      return "batch_get";
    case Operation::kBatchWrite:
      return "batch_write";
    case Operation::kList:
      return "list";
    case Operation::kScan:
      return "scan";
    case Operation::kTxn:
      return "txn";
    case Operation::kDeleteRange:
      return "delete_range";
    case Operation::kSession:
      return "session";
  }
  return "";
}

Load LoadOf(Operation operation) {
  switch (operation) {
    case Operation::kGet:
    case Operation::kBatchGet:
      return Load::kReads;
    case Operation::kList:
    case Operation::kScan:
    case Operation::kDeleteRange:
      return Load::kListings;
    default:
      return Load::kWrites;
  }
}

void RequestStats::CountRejected(std::string_view path, absl::StatusCode code) {
  if (!path.starts_with(kKvServicePath)) return;
  for (const auto& [method, operation] : kCountedMethods) {
    if (method != path.substr(kKvServicePath.size())) continue;
    ends_[static_cast<size_t>(operation)][static_cast<size_t>(code) % kCodes].fetch_add(1, std::memory_order_relaxed);
  }
}

uint64_t RequestStats::Failed() const {
  uint64_t failed = 0;
  for (const auto& ends : ends_) {
    for (size_t code = 0; code < kCodes; ++code) {
      if (IsFailure(static_cast<absl::StatusCode>(code))) failed += ends[code].load(std::memory_order_relaxed);
    }
  }
  return failed;
}

}  // namespace troupe
