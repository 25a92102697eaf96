// The path of releases up to 0.3.
#include "clients/cpp/coordination_api.h"
