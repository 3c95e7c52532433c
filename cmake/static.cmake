# Links every library but libc statically, so that the packaged program runs on other distributions.
# Only the link changes: the objects are the same as without this file.
set(CMAKE_SKIP_RPATH ON)
target_link_options(penumbra_options INTERFACE -static-libstdc++ -static-libgcc)

# Makes the imported `target` stand for the archive `file`.
function(penumbra_link_from target file)
  if(NOT TARGET ${target})
    add_library(${target} STATIC IMPORTED)
  endif()
  set_target_properties(${target} PROPERTIES IMPORTED_LOCATION ${file})
  get_property(configurations TARGET ${target} PROPERTY IMPORTED_CONFIGURATIONS)
  foreach(configuration ${configurations})
    set_target_properties(${target} PROPERTIES IMPORTED_LOCATION_${configuration} ${file})
  endforeach()
endfunction()

# tools/sbom finds the version and the licence of each library by these files.
set(PENUMBRA_ARCHIVES "")
function(penumbra_link_statically target name)
  find_library(PENUMBRA_ARCHIVE_${name} lib${name}.a REQUIRED)
  penumbra_link_from(${target} ${PENUMBRA_ARCHIVE_${name}})
  set(PENUMBRA_ARCHIVES ${PENUMBRA_ARCHIVES} ${PENUMBRA_ARCHIVE_${name}} PARENT_SCOPE)
endfunction()

penumbra_link_statically(Boost::container boost_container)
penumbra_link_statically(Boost::json boost_json)
penumbra_link_statically(OpenSSL::Crypto crypto)
penumbra_link_statically(OpenSSL::SSL ssl)
penumbra_link_statically(SQLite3::SQLite3 sqlite3)
penumbra_link_statically(ZLIB::ZLIB z)
penumbra_link_statically(crypt crypt)
penumbra_link_statically(lz4 lz4)
penumbra_link_statically(minizip minizip)
penumbra_link_statically(snappy snappy)
penumbra_link_statically(yaml-cpp yaml-cpp)
set_property(TARGET minizip APPEND PROPERTY INTERFACE_LINK_LIBRARIES ZLIB::ZLIB)
set_property(TARGET Boost::json APPEND PROPERTY INTERFACE_LINK_LIBRARIES Boost::container)

# OpenSSL 3.2 and later can compress certificates.
if(OPENSSL_VERSION VERSION_GREATER_EQUAL 3.2)
  penumbra_link_statically(zstd zstd)
  set_property(TARGET OpenSSL::Crypto APPEND PROPERTY INTERFACE_LINK_LIBRARIES ZLIB::ZLIB zstd)
endif()

add_library(static_fmt STATIC cmake/static_fmt.cc)
target_link_libraries(static_fmt PRIVATE penumbra_options)
penumbra_link_from(fmt::fmt ${CMAKE_BINARY_DIR}/libstatic_fmt.a)
add_dependencies(fmt::fmt static_fmt)
