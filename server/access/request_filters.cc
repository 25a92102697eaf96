#include "server/access/request_filters.h"

#include <algorithm>
#include <span>

#include "server/api/filter_parts.h"

namespace troupe {

RequestFilter FindRequestFilter(std::string_view operation) {
  for (const std::span<const OperationFilter> filters : {KeyFilters(), ActorFilters(), MessagingFilters()}) {
    const auto found = std::ranges::find(filters, operation, &OperationFilter::operation);
    if (found != filters.end()) return found->filter;
  }
  return nullptr;
}

bool FilterSetsOwner(std::string_view operation) { return operation.starts_with("/troupe.kv.v1.LeaseService/"); }

}  // namespace troupe
