// The path of this header in release 0.1.
#include "kvstore/keyspace/shard_map.h"  // IWYU pragma: export
