#ifndef TROUPE_SERVER_ACCESS_DESCRIBE_PRINCIPAL_H_
#define TROUPE_SERVER_ACCESS_DESCRIBE_PRINCIPAL_H_

#include "server/access/access_control.h"
#include "troupe/auth/v1/auth.pb.h"

namespace troupe {

// What a caller is told about itself, over gRPC and HTTP.
auth::v1::WhoAmIResponse DescribePrincipal(const Principal& principal, TlsMode mode);

}  // namespace troupe

#endif  // TROUPE_SERVER_ACCESS_DESCRIBE_PRINCIPAL_H_
