#ifndef TROUPE_BENCH_HARNESS_HTTP_GET_H_
#define TROUPE_BENCH_HARNESS_HTTP_GET_H_

#include <functional>
#include <string>

namespace troupe::bench {

// Reads the response from host:port until it ends, or until `over`, which is evaluated at least every 200 ms. Returns
// its first 4 MiB, with the headers; nothing if it cannot connect.
std::string HttpGet(const std::string& address, const std::string& path, const std::function<bool()>& over);

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_HARNESS_HTTP_GET_H_
