# find_package(Troupe) provides:
#   Troupe::troupe          actors, the node and the client
#   Troupe::testkit         the same, with the actor testkit, GoogleTest and its main
#   troupe_proto_library()  C++ classes for your .proto files

get_filename_component(_troupe_libdir "${CMAKE_CURRENT_LIST_DIR}/../.." ABSOLUTE)
get_filename_component(Troupe_INCLUDE_DIR "${_troupe_libdir}/../../include/troupe" ABSOLUTE)

if(NOT TARGET Troupe::troupe)
  add_library(Troupe::troupe STATIC IMPORTED)
  set_target_properties(Troupe::troupe PROPERTIES
    IMPORTED_LOCATION "${_troupe_libdir}/libtroupe.a"
    INTERFACE_COMPILE_FEATURES cxx_std_20
    INTERFACE_INCLUDE_DIRECTORIES "${Troupe_INCLUDE_DIR}"
    INTERFACE_LINK_LIBRARIES "@TROUPE_LIBS@")

  add_library(Troupe::testkit STATIC IMPORTED)
  set_target_properties(Troupe::testkit PROPERTIES
    IMPORTED_LOCATION "${_troupe_libdir}/libtroupe-testkit.a"
    INTERFACE_LINK_LIBRARIES "Troupe::troupe;@TESTKIT_LIBS@")
endif()
unset(_troupe_libdir)

# troupe_proto_library(NAME FILE... [DEPS LIBRARY...])
#
# A static library of the messages in the files. Paths start at the project's source directory, so shop/cart.proto is
# imported under that name and included as shop/cart.pb.h. DEPS lists the libraries of imported files.
function(troupe_proto_library name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" DEPS)
  find_program(Troupe_PROTOC protoc HINTS /usr/bin REQUIRED)
  set(out "${PROJECT_BINARY_DIR}/troupe_protos")
  file(MAKE_DIRECTORY "${out}")
  set(generated)
  foreach(proto IN LISTS arg_UNPARSED_ARGUMENTS)
    get_filename_component(proto "${proto}" ABSOLUTE)
    file(RELATIVE_PATH base "${PROJECT_SOURCE_DIR}" "${proto}")
    string(REGEX REPLACE "\\.proto$" "" base "${base}")
    add_custom_command(
      OUTPUT "${out}/${base}.pb.h" "${out}/${base}.pb.cc"
      COMMAND "${Troupe_PROTOC}" "-I${PROJECT_SOURCE_DIR}" "-I${Troupe_INCLUDE_DIR}" "--cpp_out=${out}" "${proto}"
      DEPENDS "${proto}"
      VERBATIM)
    list(APPEND generated "${out}/${base}.pb.h" "${out}/${base}.pb.cc")
  endforeach()
  add_library(${name} STATIC ${generated})
  target_include_directories(${name} SYSTEM PUBLIC "${out}")
  target_link_libraries(${name} PUBLIC ${arg_DEPS} Troupe::troupe)
endfunction()
