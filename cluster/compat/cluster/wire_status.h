// The path of this header in release 0.1.
#include "cluster/remote/wire_status.h"  // IWYU pragma: export
