#ifndef TROUPE_SERVER_OTLP_OTLP_ENCODING_H_
#define TROUPE_SERVER_OTLP_OTLP_ENCODING_H_

#include <vector>

#include "cluster/node_identity.h"
#include "cluster/tracing/tracer.h"
#include "troupe/internal/v1/otlp.pb.h"

namespace troupe {

internal::v1::OtlpExportRequest EncodeOtlp(const NodeIdentity& node, const std::vector<SpanRecord>& spans);

}  // namespace troupe

#endif  // TROUPE_SERVER_OTLP_OTLP_ENCODING_H_
