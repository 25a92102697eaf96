// The path of this header in release 0.1.
#include "cluster/membership/registry_wire.h"  // IWYU pragma: export
