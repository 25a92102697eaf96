# Doxygen ignores the plain // comments of the headers, so this filter turns them into doc comments.
{ sub(/\/\/ *(NOLINT|namespace|clang-format).*/, "") }
NR == 1 { print "/// @file" }

# Indented lines of a comment are an example.
{
  indented = /^ *\/\/   /
  if (indented != example) print indented ? "/// @code" : "/// @endcode"
  example = indented
}

{
  if (!sub(/^ *\/\//, "///")) sub(/  \/\/ /, "  ///< ")
  print
}
