// The path of this header in release 0.1.
#include "cluster/transport/transport.h"  // IWYU pragma: export
