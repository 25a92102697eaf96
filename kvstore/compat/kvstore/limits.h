// The path of this header in release 0.1.
#include "kvstore/keyspace/limits.h"  // IWYU pragma: export
