// The path of release 0.3.
#include "server/runtime/node_options.h"
