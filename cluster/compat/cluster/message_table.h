// The path of this header in release 0.1.
#include "cluster/remote/message_table.h"  // IWYU pragma: export
