// Optimized copies of the string functions, which cc.sh links first. In C++20 each unit instantiates its own, and
// unoptimized ones would take up to half of a test's time. They would also replace those of shared libraries.
#include <compare>
#include <functional>
#include <string>
#include <string_view>

// NOLINTBEGIN(bugprone-std-namespace-modification): these only instantiate
template struct std::less<std::string>;
template class std::basic_string<char>;
template class std::basic_string_view<char>;
template std::strong_ordering std::operator<=>(const std::string&, const std::string&) noexcept;
// NOLINTEND(bugprone-std-namespace-modification)
