// A run as clients and workers get it.
#ifndef TROUPE_DURABLE_WORKFLOWS_RUN_VIEWS_H_
#define TROUPE_DURABLE_WORKFLOWS_RUN_VIEWS_H_

#include <string>

#include "durable/workflows/run_log.h"

namespace troupe::durable {

// The fields that ListRuns returns.
actor::v1::Run SummarizeRun(const std::string& name, const pb::StoredRun& stored);
actor::v1::Run DescribeRun(const std::string& name, const pb::StoredRun& stored, const RunLog& log);

// For a new instance.
actor::v1::RunHistory WholeHistory(const pb::StoredRun& stored, const RunLog& log);
// For the instance that has run the last replay.
actor::v1::RunHistory UnseenOutcomes(const pb::StoredRun& stored, const RunLog& log);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_WORKFLOWS_RUN_VIEWS_H_
